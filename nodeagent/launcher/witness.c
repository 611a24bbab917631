#include "nodeagent/launcher/witness.h"

static unsigned text_count(const char *text, size_t *matched, struct view data)
{
    unsigned count = 0;

    for (size_t i = 0; i < data.size; i++) {
        char letter = (char)data.data[i];

        if (letter != text[*matched]) {
            /* Begins again at a quotation mark. In JSON no letter follows one that closes a string,
             * so a match never begins in the middle of another. */
            *matched = letter == text[0] ? 1 : 0;
        } else if (text[++*matched] == '\0') {
            *matched = 0;
            count++;
        }
    }
    return count;
}

unsigned guest_witness_read(struct guest_witness *witness, struct view data)
{
    witness->reset_count += text_count("\"event\": \"RESET\"", &witness->reset_matched, data);
    return text_count("\"event\": \"RESUME\"", &witness->resume_matched, data);
}
