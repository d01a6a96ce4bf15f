#include <assert.h>
#include <millrace_test.h>
#include <stdlib.h>
#include <string.h>

int main(void) {
  char *replayed = mr_replay("bad.capture");
  assert(replayed && strstr(replayed, "\"output\":[\"THE RECORD\"]"));
  free(replayed);
  return 0;
}
