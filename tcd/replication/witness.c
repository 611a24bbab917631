#include "tcd/replication/witness.h"

#include "lib/base/sha256.h"

#include <string.h>

enum { FORMAT = 1, NUMBERS = 5 + 4 * WITNESS_SNAPSHOTS, BLOCK_SIZE = 32 };
_Static_assert(WITNESS_SIZE == NUMBERS * 8 + SHA256_SIZE, "numbers, then their digest");

static void number_put(uint8_t *at, uint64_t value)
{
    for (unsigned i = 0; i < 8; i++) {
        at[i] = (uint8_t)(value >> (8 * i));
    }
}

void witness_encode(const struct witness *witness, uint8_t ret_bytes[WITNESS_SIZE])
{
    uint64_t numbers[NUMBERS] = {FORMAT, witness->metadata.version, witness->metadata.term,
                                 witness->metadata.vote, witness->last_index};
    struct digest digest;

    for (unsigned i = 0; i < WITNESS_SNAPSHOTS; i++) {
        const struct witness_snapshot *snapshot = &witness->snapshots[i];

        numbers[5 + 4 * i] = snapshot->term;
        numbers[6 + 4 * i] = snapshot->index;
        numbers[7 + 4 * i] = snapshot->size;
        numbers[8 + 4 * i] = snapshot->sum;
    }
    for (unsigned i = 0; i < NUMBERS; i++) {
        number_put(ret_bytes + (size_t)8 * i, numbers[i]);
    }
    digest = sha256((struct view){ret_bytes, NUMBERS * 8});
    memcpy(ret_bytes + NUMBERS * 8, digest.bytes, SHA256_SIZE);
}

enum status witness_parse(struct view bytes, struct witness *ret_witness)
{
    uint64_t numbers[NUMBERS];
    struct digest digest;

    if (bytes.size != WITNESS_SIZE) {
        return STATUS_MALFORMED;
    }
    digest = sha256((struct view){bytes.data, NUMBERS * 8});
    for (unsigned i = 0; i < NUMBERS; i++) {
        numbers[i] = raft_number(bytes.data + (size_t)8 * i, 8);
    }
    if (numbers[0] != FORMAT || memcmp(bytes.data + NUMBERS * 8, digest.bytes, SHA256_SIZE) != 0) {
        return STATUS_MALFORMED;
    }
    *ret_witness = (struct witness){.metadata = {numbers[1], numbers[2], numbers[3]},
                                    .last_index = numbers[4]};
    for (unsigned i = 0; i < WITNESS_SNAPSHOTS; i++) {
        ret_witness->snapshots[i] = (struct witness_snapshot){
            numbers[5 + 4 * i], numbers[6 + 4 * i], numbers[7 + 4 * i], numbers[8 + 4 * i]};
    }
    return STATUS_OK;
}

/* Terms only grow, and a vote is given once in a term: no older content can pass for a newer one.
 */
bool witness_agrees(const struct witness *witness, const struct raft_metadata *metadata)
{
    const struct raft_metadata *seen = &witness->metadata;

    if (metadata->version == seen->version) {
        return metadata->term == seen->term && metadata->vote == seen->vote;
    }
    return metadata->version > seen->version &&
           (metadata->term > seen->term ||
            (metadata->term == seen->term && (seen->vote == 0 || metadata->vote == seen->vote)));
}

const struct witness_snapshot *witness_snapshot(const struct witness *witness, uint64_t term,
                                                uint64_t index)
{
    for (unsigned i = 0; i < WITNESS_SNAPSHOTS; i++) {
        if (witness->snapshots[i].term == term && witness->snapshots[i].index == index) {
            return &witness->snapshots[i];
        }
    }
    return NULL;
}

/* Each step is a one-to-one change of the lane, whatever the word is. */
static uint64_t mix(uint64_t lane, uint64_t word)
{
    lane = (lane ^ word) * 0x9e3779b97f4a7c15;
    return lane << 29 | lane >> 35;
}

static void block_add(struct content_sum *sum, const uint8_t *block)
{
    uint64_t words[4];

    memcpy(words, block, sizeof words);
    for (unsigned i = 0; i < 4; i++) {
        sum->lanes[i] = mix(sum->lanes[i], words[i]);
    }
}

void content_sum_add(struct content_sum *sum, struct view bytes)
{
    size_t held = sum->size % BLOCK_SIZE;

    sum->size += bytes.size;
    if (held > 0) {
        size_t missing = BLOCK_SIZE - held, taken = missing < bytes.size ? missing : bytes.size;

        memcpy(sum->rest + held, bytes.data, taken);
        bytes = (struct view){bytes.data + taken, bytes.size - taken};
        if (taken < missing) {
            return;
        }
        block_add(sum, sum->rest);
    }
    for (; bytes.size >= BLOCK_SIZE; bytes.data += BLOCK_SIZE, bytes.size -= BLOCK_SIZE) {
        block_add(sum, bytes.data);
    }
    if (bytes.size > 0) {
        memcpy(sum->rest, bytes.data, bytes.size);
    }
}

uint64_t content_sum_end(struct content_sum *sum)
{
    size_t held = sum->size % BLOCK_SIZE;
    uint64_t result = sum->size;

    memset(sum->rest + held, 0, BLOCK_SIZE - held);
    block_add(sum, sum->rest);
    for (unsigned i = 0; i < 4; i++) {
        result = mix(result, sum->lanes[i]);
    }
    return result;
}
