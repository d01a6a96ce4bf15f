/* Runs the pipeline natively. */
#include <assert.h>
#include <millrace_test.h>
#include <stdlib.h>
#include <string.h>

static char *run(const char *flights, int parallelism, unsigned seed) {
  mr_test test = {
      .args = "--input in --output out",
      .source = "flights",
      .lines = flights,
      .sink = "rows",
      .parallelism = parallelism,
      .discard_instances = seed,
      .records = MR_CSV,
  };
  return mr_run_test(&test);
}

int main(void) {
  const char *flights = "JFK,3,2013-01-01T10:00:00Z\nJFK,-4,2013-01-01T10:00:00Z\nJFK,NA,2013-01-01T11:00:00Z\nEWR,7,2013-01-01T10:00:00Z";
  const char *expected = "EWR,2013-01-01T10:00:00Z,1,7.000\nJFK,2013-01-01T10:00:00Z,2,-0.500\nJFK,2013-01-01T11:00:00Z,1,\n";
  for (int parallelism = 1; parallelism <= 3; parallelism += 2) {
    char *rows = run(flights, parallelism, 5);
    assert(rows && !strcmp(rows, expected));
    free(rows);
  }
  /* A non-numeric delay fails the run. */
  assert(!run("JFK,late,2013-01-01T10:00:00Z", 1, 0));
  return 0;
}
