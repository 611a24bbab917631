/* Any text in a request to tccp-web, or in the coordinator's replies to it, stays text. */
#include "tests/support/web/sample.h"
#include "web/html.h"
#include "web/route.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"

#include <stdlib.h>
#include <strings.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Only the whole id of a listed VM leads to its page. */
static void vm_route_check(const char *word)
{
    const struct digest listed = {{0xab}};
    Tccp__VmStatus vm = TCCP__VM_STATUS__INIT;
    const Tccp__VmsReply vms = {.n_vms = 1, .vms = (Tccp__VmStatus *[]){&vm}};
    struct digest id;

    vm.vm = protobuf_data(digest_view(&listed));
    ASSERT((web_route_vm(&vms, word, &id) == &vm) ==
           (strcasecmp(word, hex_digest(&listed).text) == 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct web_site site = {.page_path = "/token/"};
    struct reader reader = reader_of((struct view){data, size});
    const uint64_t number = reader_u64(&reader);
    const struct view rest = reader_rest(&reader);
    char *text = calloc(1, rest.size + 1);
    OWN(writer) struct writer escaped = writer_new(SIZE_MAX);

    ASSERT(text);
    if (rest.size > 0) {
        memcpy(text, rest.data, rest.size);
    }
    html(&escaped, "%s", text);
    writer_u8(&escaped, 0);
    ASSERT(!strpbrk((const char *)escaped.data, "<>\"'\n"));
    ASSERT((web_route_of(&site, "GET", "localhost", text) == ROUTE_PAGE) ==
           (strcmp(text, site.page_path) == 0));
    ASSERT(web_route_of(&site, "GET", text, "/") != ROUTE_PAGE);
    vm_route_check(text);
    for (int is_staff = 0; is_staff <= 1; is_staff++) {
        OWN(web_sample) struct web_sample sample = {0};
        OWN(writer) struct writer pages = {0};

        web_sample_make(&sample, text, number, is_staff);
        pages = web_sample_pages(&sample, text);
        ASSERT(!strstr((const char *)pages.data, "<script"));
    }
    free(text);
    return 0;
}
