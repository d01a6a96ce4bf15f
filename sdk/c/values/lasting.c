/* Memory that lasts as long as a connector's instance. It is listed, because a test runs many instances in one process. */
#include <stdlib.h>

#include "../internal.h"

typedef struct lasting {
  struct lasting *next;
  _Alignas(max_align_t) char data[];
} lasting;

static lasting *all_lasting;

void *mr_allocate_lasting(size_t size) {
  lasting *made = mr_checked(size > SIZE_MAX - sizeof *made ? NULL : calloc(1, sizeof *made + size));
  made->next = all_lasting;
  all_lasting = made;
  return made->data;
}

void mr_free_lasting(void *memory) {
  for (lasting **link = &all_lasting; *link; link = &(*link)->next) {
    lasting *found = *link;
    if (found->data != memory) continue;
    *link = found->next;
    free(found);
    return;
  }
}

void mr_release_lasting(void) {
  while (all_lasting) mr_free_lasting(all_lasting->data);
}
