#include "nodeagent/launcher/witness.h"

/* Does this letter complete the text? */
static bool text_ends(const char *text, size_t *matched, char letter)
{
    if (letter != text[*matched]) {
        /* Begins again at a quotation mark. In JSON no letter follows one that closes a string, so
         * a match never begins in the middle of another. */
        *matched = letter == text[0] ? 1 : 0;
    } else if (text[++*matched] == '\0') {
        *matched = 0;
        return true;
    }
    return false;
}

unsigned guest_witness_read(struct guest_witness *witness, struct view data)
{
    unsigned count = 0;

    for (size_t i = 0; i < data.size; i++) {
        const char letter = (char)data.data[i];

        count += text_ends("\"event\": \"RESUME\"", &witness->resume_matched, letter);
        witness->has_run |= count > 0;
        witness->reset_count +=
            text_ends("\"event\": \"RESET\"", &witness->reset_matched, letter) && witness->has_run;
    }
    return count;
}
