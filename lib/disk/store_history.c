#include "lib/disk/store_history.h"

#include "lib/disk/store_bytes.h"

#include <inttypes.h>
#include <string.h>

/*
 * The chain of any state since the author began. It needs no record, so a remembered state can be
 * checked after its record has left the log. It still fixes every write: the key's id covers all
 * records before the mark and a fresh salt, and its writer uses no sequence twice.
 */
static struct digest chain_at(const struct store_history *history, uint64_t sequence)
{
    uint8_t bytes[SHA256_SIZE + STORE_KEY_ID_SIZE + sizeof sequence];
    struct writer writer = store_writer_at(bytes, sizeof bytes);

    if (sequence == history->base_sequence) {
        return history->base_chain;
    }
    writer_view(&writer, digest_view(&history->base_chain));
    writer_view(&writer, VIEW_OF_ARRAY(history->author.key.bytes));
    writer_u64(&writer, sequence);
    ASSERT(writer.size == sizeof bytes);
    return sha256_two(view_string("tccp-store-chain"), VIEW_OF_ARRAY(bytes));
}

void store_history_add_mark(struct store_history *history, const struct digest *mac,
                            uint64_t writer)
{
    history->link = *mac;
    history->marked.number = writer;
    memcpy(history->marked.key.bytes, mac->bytes, STORE_KEY_ID_SIZE);
}

void store_history_add_write(struct store_history *history, const struct digest *mac,
                             uint64_t sequence)
{
    if (history->author.number != history->marked.number) {
        history->base_chain = chain_at(history, history->sequence);
        history->base_sequence = history->sequence;
        history->author = history->marked;
    }
    history->link = *mac;
    history->sequence = sequence;
}

struct disk_state store_history_state(const struct store_history *history)
{
    return (struct disk_state){.writer = history->marked.number,
                               .sequence = history->sequence,
                               .chain = chain_at(history, history->sequence)};
}

/* Whether the author began on that state or went through it. */
static bool author_knew(const struct store_history *history, const struct disk_state *state)
{
    struct digest chain;

    if (state->sequence < history->base_sequence || state->sequence > history->sequence) {
        return false;
    }
    chain = chain_at(history, state->sequence);
    return digest_equal(&chain, &state->chain);
}

bool store_history_is_at(const struct store_history *history, const struct disk_state *state)
{
    return history->sequence == state->sequence && author_knew(history, state);
}

static enum status refuse_history(const struct store_history *history,
                                  const struct disk_state *remembered, enum refusal_code code,
                                  const char *why, struct refusal *ret_refusal)
{
    return refuse(ret_refusal, code,
                  "%s: the files are at write %" PRIu64 " of writer %" PRIu64
                  ", remembered is write %" PRIu64 " of writer %" PRIu64,
                  why, history->sequence, history->marked.number, remembered->sequence,
                  remembered->writer);
}

enum status store_history_judge(const struct store_history *history,
                                const struct disk_state *remembered, struct refusal *ret_refusal)
{
    if (history->marked.number > remembered->writer) {
        return refuse_history(history, remembered, REFUSAL_DISK_NEWER,
                              "a later writer has taken it", ret_refusal);
    }
    if (remembered->sequence < history->base_sequence) {
        return refuse_history(history, remembered, REFUSAL_DISK_NEWER,
                              "more than one writer has written since", ret_refusal);
    }
    if (!author_knew(history, remembered)) {
        return refuse_history(history, remembered, REFUSAL_DISK_OLDER,
                              "the remembered write is missing", ret_refusal);
    }
    if (history->sequence == remembered->sequence) {
        return STATUS_OK;
    }
    if (remembered->closed) {
        return refuse_history(history, remembered, REFUSAL_DISK_NEWER,
                              "it was written after it was closed", ret_refusal);
    }
    if (history->author.number != remembered->writer) {
        return refuse_history(history, remembered, REFUSAL_DISK_NEWER,
                              "an earlier writer has written on", ret_refusal);
    }
    return STATUS_OK;
}
