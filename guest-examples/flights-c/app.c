/* Departure delays by airport and hour, from the flights of nycflights13. */
#include <millrace.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define HOUR_MS ((int64_t)3600 * 1000)
/* The file's months are sorted as text, so its event time is out of order by most of a year. */
#define OUT_OF_ORDER_MS (366 * 24 * HOUR_MS)

/* Returns the days from 1970 to a Gregorian date. The calculation counts months from March. */
static int64_t days(int64_t year, int64_t month, int64_t day) {
  int64_t years = month < 3 ? year - 1 : year, months = (month + 9) % 12;
  return 365 * years + years / 4 - years / 100 + years / 400 + (153 * months + 2) / 5 + day - 719469;
}

/* 2013-01-01T10:00:00Z */
static int64_t hour(mr_value flight) {
  mr_str text = mr_as_str(mr_member(flight, "time_hour"));
  if (text.length != 20) {
    mr_fail("time_hour is '%.*s', which is not a time", (int)text.length, text.data);
    return 0;
  }
  const char *at = text.data;
  return days(atoi(at), atoi(at + 5), atoi(at + 8)) * 24 * HOUR_MS + atoi(at + 11) * HOUR_MS;
}

static mr_value origin(mr_value flight) { return mr_member(flight, "origin"); }

/* The state is [flights, flights with a known delay, total delay in minutes]. */
static mr_value add(mr_value totals, mr_value flight) {
  int64_t flights = 0, delays = 0, minutes = 0;
  if (!mr_is_null(totals)) {
    flights = mr_as_integer(mr_item(totals, 0));
    delays = mr_as_integer(mr_item(totals, 1));
    minutes = mr_as_integer(mr_item(totals, 2));
  }
  mr_str delay = mr_as_str(mr_member(flight, "dep_delay"));
  if (delay.length && !(delay.length == 2 && !memcmp(delay.data, "NA", 2))) {
    char *end;
    minutes += strtol(delay.data, &end, 10);
    delays++;
    if (end != delay.data + delay.length) mr_fail("dep_delay is '%.*s', which is not a number", (int)delay.length, delay.data);
  }
  return mr_list(3, mr_integer(flights + 1), mr_integer(delays), mr_integer(minutes));
}

static mr_value row(mr_value counted) {
  mr_str airport = mr_as_str(mr_item(counted, 0));
  mr_value totals = mr_item(counted, 1);
  int64_t delays = mr_as_integer(mr_item(totals, 1)), minutes = mr_as_integer(mr_item(totals, 2));
  time_t start = (time_t)(mr_as_integer(mr_item(mr_item(counted, 2), 0)) / 1000);
  char time[32], mean[32] = "";
  strftime(time, sizeof time, "%Y-%m-%dT%H:%M:%SZ", gmtime(&start));
  if (delays) {
    /* The exact quotient with three decimals, halves rounded away from zero. */
    long long thousandths = (2000 * llabs(minutes) + delays) / (2 * delays);
    mr_str text = mr_as_str(mr_format("%s%lld.%03lld", minutes < 0 && thousandths ? "-" : "", thousandths / 1000, thousandths % 1000));
    memcpy(mean, text.data, text.length);
  }
  long long flights = mr_as_integer(mr_item(totals, 0));
  return mr_format("%.*s,%s,%lld,%s", (int)airport.length, airport.data, time, flights, mean);
}

void mr_application(const mr_args *args) {
  mr_application_name("flights by hour");
  mr_value columns = mr_list(3, mr_format("origin"), mr_format("dep_delay"), mr_format("time_hour"));
  mr_stream flights = mr_name(mr_read(mr_read_csv(mr_inputs(args), columns)), "flights");
  mr_keyed_stream departures = mr_key_by(mr_timestamps(flights, hour, OUT_OF_ORDER_MS), origin);
  mr_stream delays = mr_uid(mr_fold_window(departures, mr_tumbling(HOUR_MS), add), "delays");
  mr_name(mr_write(mr_map(delays, row), mr_write_lines(mr_output_folder(args))), "rows");
}
