#include "tcd/replication/log_chain.h"

#include "lib/crypto/kdf.h"

#include <endian.h>
#include <raft.h>
#include <stdlib.h>
#include <string.h>

void log_chain_free(struct log_chain *chain)
{
    free(TAKE(chain->links));
    chain->room = 0;
}

static enum status link_put(struct log_chain *chain, uint64_t index, const struct digest *link)
{
    if (index - chain->first >= chain->room) {
        const size_t room = 2 * chain->room + 64;
        struct digest *links = reallocarray(chain->links, room, sizeof *links);

        if (!links) {
            return STATUS_NO_MEMORY;
        }
        chain->links = links;
        chain->room = room;
    }
    chain->links[index - chain->first] = *link;
    chain->last = index;
    return STATUS_OK;
}

enum status log_chain_begin(struct log_chain *chain, uint64_t index, const struct digest *link)
{
    chain->first = index;
    return link_put(chain, index, link);
}

struct digest log_chain_link(const struct log_chain *chain, uint64_t index)
{
    ASSERT(chain->first <= index && index <= chain->last);
    return chain->links[index - chain->first];
}

static bool has_link(const struct log_chain *chain, uint64_t index, const struct digest *link)
{
    return chain->first <= index && index <= chain->last &&
           digest_equal(&chain->links[index - chain->first], link);
}

enum status log_chain_add(struct log_chain *chain, const struct raft_entry *entry,
                          uint8_t *ret_trailer)
{
    const struct digest previous = log_chain_link(chain, chain->last);
    const uint64_t numbers[] = {htobe64(chain->last + 1), htobe64(entry->term),
                                htobe64(entry->type)};
    const struct view pieces[] = {view_string("TCCPLINK"),
                                  digest_view(&previous),
                                  VIEW_OF_ARRAY(numbers),
                                  {entry->buf.base, entry->buf.len}};
    const struct digest link = hmac_sha256_list(chain->key, pieces, ARRAY_SIZE(pieces));

    memcpy(ret_trailer, previous.bytes, SHA256_SIZE);
    memcpy(ret_trailer + SHA256_SIZE, link.bytes, SHA256_SIZE);
    return link_put(chain, chain->last + 1, &link);
}

void log_chain_trim(struct log_chain *chain, uint64_t index)
{
    if (chain->first < index && index <= chain->last) {
        memmove(chain->links, chain->links + (index - chain->first),
                (chain->last - index + 1) * sizeof *chain->links);
        chain->first = index;
    }
}

struct digest log_chain_snapshot_digest(const struct raft_snapshot *snapshot)
{
    const uint64_t position[] = {htobe64(snapshot->index), htobe64(snapshot->term),
                                 htobe64(snapshot->configuration_index),
                                 htobe64(snapshot->configuration.n)};
    struct sha256 hash;

    sha256_init(&hash);
    sha256_update(&hash, VIEW_OF_ARRAY(position));
    for (unsigned i = 0; i < snapshot->configuration.n; i++) {
        const struct raft_server *server = &snapshot->configuration.servers[i];
        const uint64_t numbers[] = {htobe64(server->id), htobe64((uint64_t)server->role),
                                    htobe64(strlen(server->address))};

        sha256_update(&hash, VIEW_OF_ARRAY(numbers));
        sha256_update(&hash, view_string(server->address));
    }
    for (unsigned i = 0; i < snapshot->n_bufs; i++) {
        sha256_update(&hash, (struct view){snapshot->bufs[i].base, snapshot->bufs[i].len});
    }
    return sha256_final(&hash);
}

struct digest log_chain_snapshot_mac(const struct log_chain *chain, struct digest content,
                                     const struct snapshot_trailer *trailer)
{
    const struct view pieces[] = {view_string("TCCPSNAP"), digest_view(&trailer->link),
                                  digest_view(&trailer->run), digest_view(&content)};

    return hmac_sha256_list(chain->key, pieces, ARRAY_SIZE(pieces));
}

static enum status trailer_cut(struct raft_buffer *buffer, void *ret_trailer, size_t size)
{
    if (buffer->len < size) {
        return STATUS_UNTRUSTED;
    }
    buffer->len -= size;
    memcpy(ret_trailer, (const uint8_t *)buffer->base + buffer->len, size);
    return STATUS_OK;
}

enum status log_chain_open_snapshot(const struct log_chain *chain, struct raft_snapshot *snapshot,
                                    struct snapshot_trailer *ret_trailer)
{
    struct digest mac;

    ASSERT(snapshot->n_bufs == 1);
    TRY(trailer_cut(&snapshot->bufs[0], ret_trailer, sizeof *ret_trailer));
    mac = log_chain_snapshot_mac(chain, log_chain_snapshot_digest(snapshot), ret_trailer);
    return secret_equal(digest_view(&mac), digest_view(&ret_trailer->mac)) ? STATUS_OK
                                                                           : STATUS_UNTRUSTED;
}

static enum status entries_open(struct log_chain *chain, const struct loaded_log *log)
{
    for (size_t i = 0; i < log->count; i++) {
        uint8_t expected[CHAIN_ENTRY_TRAILER_SIZE];
        struct digest found[2];

        TRY(trailer_cut(&log->entries[i].buf, found, sizeof found));
        if (i == 0) {
            TRY(log_chain_begin(chain, log->start_index - 1, &found[0]));
        }
        TRY(log_chain_add(chain, &log->entries[i], expected));
        if (!secret_equal(VIEW_OF_ARRAY(found), VIEW_OF_ARRAY(expected))) {
            return STATUS_UNTRUSTED;
        }
    }
    return STATUS_OK;
}

/* A later snapshot stands in for the anchored entry only if the same run wrote both. One from
 * another run may continue a history that was rolled back. */
static bool replaces_anchor(const struct log_anchor *anchor, uint64_t index,
                            const struct snapshot_trailer *trailer)
{
    return digest_equal(&trailer->run, &anchor->run) &&
           (index >= anchor->index || index == anchor->installing_index);
}

enum status log_chain_open(struct log_chain *chain, const struct log_anchor *anchor,
                           const struct loaded_log *log, struct snapshot_trailer *ret_trailer,
                           const char **ret_why)
{
    const uint64_t base = log->snapshot ? log->snapshot->index : 0;

    *ret_trailer = (struct snapshot_trailer){0};
    *ret_why = "the snapshot is not one that this member wrote";
    if (log->snapshot) {
        TRY(log_chain_open_snapshot(chain, log->snapshot, ret_trailer));
    }
    TRY(log_chain_begin(chain, base, log->snapshot ? &ret_trailer->link : &anchor->link));
    *ret_why = "an entry is not the one that this member wrote at its index";
    TRY(entries_open(chain, log));
    if (log->snapshot ? !has_link(chain, base, &ret_trailer->link) : chain->first != 0) {
        *ret_why = "the entries do not continue the snapshot";
        return STATUS_UNTRUSTED;
    }
    if (!has_link(chain, anchor->index, &anchor->link) &&
        !(log->snapshot && replaces_anchor(anchor, base, ret_trailer))) {
        *ret_why = "entries that this member has acknowledged are missing";
        return STATUS_UNTRUSTED;
    }
    if (log->term < anchor->term ||
        (log->term == anchor->term && anchor->vote != 0 && log->vote != anchor->vote)) {
        *ret_why = "the term and vote are not the latest";
        return STATUS_UNTRUSTED;
    }
    return STATUS_OK;
}
