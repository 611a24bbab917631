/* store_get URL CA PATH: downloads an object to standard output as tccpctl does, for
 * bench/image_store. */
#include "lib/objects/objects.h"

#include <stdio.h>
#include <unistd.h>

static enum status output_write(UNUSED void *argument, struct view data)
{
    return write(STDOUT_FILENO, data.data, data.size) == (ssize_t)data.size ? STATUS_OK : STATUS_IO;
}

int main(int argc, char **argv)
{
    const struct object_sink sink = {.size_max = UINT64_MAX, .write = output_write};
    OWN(objects) struct objects *objects = NULL;
    struct image_store store = {.url = ""};
    struct refusal refusal = {0};

    if (argc != 4 || !image_store_set_url(&store, view_string(argv[1])) ||
        objects_open(
            &(struct objects_config){.store = &store, .ca_path = argv[2], .patience_s = 60},
            &objects) != STATUS_OK ||
        objects_get(objects, argv[3], &sink, &refusal) != STATUS_OK) {
        (void)fprintf(stderr, "store_get URL CA PATH has failed: %s\n", refusal.detail);
        return 1;
    }
    return 0;
}
