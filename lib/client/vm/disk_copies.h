/* The copies of disks that nodes store: listing, downloading and discarding them
 * (docs/guide/rescue.md). Failures are reported. */
#ifndef TCCP_CLIENT_DISK_COPIES_H
#define TCCP_CLIENT_DISK_COPIES_H

#include "lib/client/session/session.h"
#include "lib/protocol/disk/stored_copy.h"

struct known_copy {
    struct stored_copy stored;
    bool is_shared;
    /* Customers get only the first of these. */
    char status[NAME_LENGTH_MAX + 1], node[NAME_LENGTH_MAX + 1], storage[NAME_LENGTH_MAX + 1],
        customer_name[NAME_LENGTH_MAX + 1];
};

struct disk_copies {
    struct known_copy *items; /* by VM and disk, and then the newest first */
    size_t count;
    bool is_incomplete; /* Some nodes could not be asked. */
};
void disk_copies_free(struct disk_copies *copies);
DEFINE_OWN_VALUE(disk_copies, disk_copies_free)

/* Has all nodes list their disks, and warns if some do not. *copies is zeroes, and has to be freed
 * in either case. */
enum exit_code disk_copies_list(struct client_session *session, struct disk_copies *copies);
/* The same, but it finds nothing if the members are of an earlier release. */
enum exit_code disk_copies_list_if_known(struct client_session *session,
                                         struct disk_copies *copies);
/* Like the first, but it does not warn. */
enum exit_code disk_copies_list_quietly(struct client_session *session, struct disk_copies *copies);
/* Lists only what a recovery has forgotten, and does not warn. It is cheap enough for each launch,
 * and finds nothing if the members are of an earlier release. */
enum exit_code disk_copies_list_forgotten(struct client_session *session,
                                          struct disk_copies *copies);

/* Whether the word is the copy's id, or at least its first eight digits. */
bool known_copy_has_id(const struct known_copy *copy, const char *word);
/* The same, or the word is the name or id of its disk or VM. */
bool known_copy_matches(const struct known_copy *copy, const char *word);
/* Whether the disk's current copy in a pool has everything that this local one has. */
bool known_copy_is_in_pool(const struct known_copy *local, const struct disk_copies *copies);
/* For example "the deleted copy 0123456789abcdef of the boot disk of web". */
struct phrase known_copy_title(const struct known_copy *copy);

/* Writes the copy's encrypted files into an empty directory, and does not verify them. It waits out
 * a change of leader and a restart of the node. `snapshot` is 0 for the disk itself, 1 for its
 * newest snapshot, and so on.
 * If ret_has_changed is not NULL, a copy that is no longer listed sets it, and is not reported. */
enum exit_code known_copy_download(struct client_session *session, const struct known_copy *copy,
                                   unsigned snapshot, const char *directory, bool *ret_has_changed);
/* Has the node move the copy among its deleted disks. */
enum exit_code known_copy_discard(struct client_session *session, const struct known_copy *copy);

#endif
