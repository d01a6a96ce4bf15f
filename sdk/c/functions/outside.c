/* The secrets and TCP connections of a connector. Each use is a request to the services. These take nothing from
   mr_allocate for the bytes, because one call may move any number of them. */
#include <stdlib.h>

#include "context.h"

enum { PORT_MAX = 65535, REQUEST_BYTES_MAX = 256 * 1024 };

struct mr_connection {
  int64_t handle;
};

/* Sends a request and frees it. Returns the answer, which the caller frees, or NULL after a failure. */
static char *ask_outside(mr_buffer *request) {
  char *answer = mr_failure ? NULL : mr_services((mr_str){request->data, request->length});
  free(request->data);
  return answer;
}

static bool tell_outside(mr_buffer *request) {
  free(ask_outside(request));
  return !mr_failure;
}

/* Writes a request up to its second argument. */
static mr_buffer begin_request(const char *verb, const mr_connection *connection) {
  mr_buffer request = {0};
  if (!connection) mr_fail("the connection is NULL: open it with mr_dial");
  mr_putf(&request, "{\"%s\":[%lld,", verb, connection ? (long long)connection->handle : 0);
  return request;
}

const char *mr_secret(const char *name) {
  mr_buffer request = {0};
  mr_puts(&request, "{\"secret\":");
  mr_put_string(&request, mr_str_of(name));
  mr_puts(&request, "}");
  char *answer = ask_outside(&request);
  const char *value = answer ? mr_c_string(mr_as_str(mr_value_at(answer))) : "";
  free(answer);
  return value;
}

mr_connection *mr_dial(const char *host, int port) {
  if (port < 1 || port > PORT_MAX) mr_fail("the port is %d, but has to be from 1 to %d", port, PORT_MAX);
  mr_buffer request = {0};
  mr_puts(&request, "{\"connect\":[");
  mr_put_string(&request, mr_str_of(host));
  mr_putf(&request, ",%d]}", port);
  char *answer = ask_outside(&request);
  if (!answer) return NULL;
  mr_connection *connection = mr_allocate_lasting(sizeof *connection);
  connection->handle = mr_as_integer(mr_value_at(answer));
  free(answer);
  return connection;
}

bool mr_start_tls(mr_connection *connection, mr_value options) {
  mr_buffer request = begin_request("startTls", connection);
  mr_put_value(&request, mr_is_given(options) ? options : mr_object(0));
  mr_puts(&request, "]}");
  return tell_outside(&request);
}

bool mr_send(mr_connection *connection, const void *bytes, size_t size) {
  for (size_t sent = 0, part; sent < size && !mr_failure; sent += part) {
    part = size - sent < REQUEST_BYTES_MAX ? size - sent : REQUEST_BYTES_MAX;
    mr_buffer request = begin_request("send", connection);
    mr_put_base64(&request, (mr_str){(const char *)bytes + sent, part});
    mr_puts(&request, "]}");
    tell_outside(&request);
  }
  return !mr_failure;
}

ptrdiff_t mr_receive(mr_connection *connection, void *bytes, size_t size, uint32_t timeout_ms) {
  /* The result would look like a closed connection. */
  if (!size) mr_fail("mr_receive needs room for at least one byte");
  if (size > REQUEST_BYTES_MAX) size = REQUEST_BYTES_MAX;
  mr_buffer request = begin_request("receive", connection);
  mr_putf(&request, "%zu,%lu]}", size, (unsigned long)timeout_ms);
  char *answer = ask_outside(&request);
  if (!answer) return MR_FAILED;
  mr_value received = mr_value_at(answer);
  ptrdiff_t count = mr_is_null(received) ? MR_TIMED_OUT : (ptrdiff_t)mr_from_base64(mr_as_str(received), bytes, size);
  free(answer);
  return count;
}

void mr_close(mr_connection *connection) {
  if (!connection) return;
  mr_buffer request = {0};
  mr_putf(&request, "{\"close\":%lld}", (long long)connection->handle);
  /* Even after a failure, which the connector may still take back. */
  free(mr_services((mr_str){request.data, request.length}));
  free(request.data);
  mr_free_lasting(connection);
}
