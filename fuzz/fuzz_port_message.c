/* What an agent that was taken over might say to tccp-port, and the other way round; and the names
 * of a host's devices. The first byte chooses. */
#include "nodeagent/helpers/port/card_rules.h"
#include "nodeagent/net/port_message.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* It can be sent again, and its rules fit their room. */
static void request_use(const struct port_request *request)
{
    OWN(bytes) struct bytes again = {0};

    ASSERT(port_request_build(request, &again) == STATUS_OK);
    for (unsigned i = 0; i < request->card_count; i++) {
        OWN(writer) struct writer text = writer_new(CARD_RULES_SIZE_MAX);

        card_rules_write(&text, &(struct card_id){0}, &request->cards[i], &request->firewall);
        ASSERT(text.status == STATUS_OK);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct port_request request;
    struct port_answer answer;
    struct card_id id;
    char name[64] = "";
    struct view rest;

    if (size == 0) {
        return 0;
    }
    rest = (struct view){data + 1, size - 1};
    if (data[0] % 3 == 0 && port_request_parse(rest, &request) == STATUS_OK) {
        request_use(&request);
    } else if (data[0] % 3 == 1 && port_answer_parse(rest, &answer) == STATUS_OK) {
        ASSERT(!strchr(answer.status.problem, '\n'));
    } else if (data[0] % 3 == 2 && rest.size < sizeof name) {
        memcpy(name, rest.data, rest.size);
        ASSERT(!card_name_parse(name, CARD_TAP, &id) || strlen(name) == 15);
    }
    return 0;
}
