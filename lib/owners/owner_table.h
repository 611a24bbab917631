/*
 * Who owns a VM or a data disk, and in which role. This is the document that an administrator signs
 * (owner_list.h). Pure.
 *
 *     format (u8) = 1 | subject | number (u64) | signer | first | first_since (u64) |
 *     policy_number (u64) | policy | labels | grants | count (u8) | owner ...
 *     owner = key id | role (u8) | since (u64)
 *
 * The signer follows its size (u16), and the other fields without a type are digests. A table names
 * no key twice, and has at least one administrator.
 */
#ifndef TCCP_OWNERS_OWNER_TABLE_H
#define TCCP_OWNERS_OWNER_TABLE_H

#include "lib/base/sha256.h"

enum { OWNER_COUNT_MAX = 16, OWNER_TABLE_SIZE_MAX = 960, OWNER_LIST_SIZE_MAX = 12 * 1024 };

/* These numbers are signed. Each role has the rights of the ones before it. */
enum owner_role { OWNER_NONE, OWNER_VIEWER, OWNER_POWER, OWNER_ADMIN };
const char *owner_role_name(enum owner_role role);
/* Ignores case. Returns OWNER_NONE for an unknown name. */
enum owner_role owner_role_of_name(const char *name);

struct owner_entry {
    struct digest key_id;
    enum owner_role role;
    uint64_t since; /* the number of the table from which on it has had this role */
};

struct owner_table {
    struct view document;  /* from which it was parsed */
    struct digest subject; /* the id of the VM or disk */
    uint64_t number;       /* 0: the owners of the launch, or of the disk's key grant */
    struct view signer;    /* SubjectPublicKeyInfo */
    /* The key that may rename the VM and change its tokens, and the number of the table that handed
     * this right over, or 0. The key need not be an owner any more. */
    struct digest first;
    uint64_t first_since;
    /* The signer vouches for this policy change and these labels, whoever has signed them. */
    uint64_t policy_number;
    struct digest policy, labels;
    struct digest grants; /* of the administrators' keys and envelopes */
    unsigned count;
    struct owner_entry owners[OWNER_COUNT_MAX];
};

/* The result points into the document. STATUS_MALFORMED. */
WARN_UNUSED enum status owner_table_parse(struct view document, struct owner_table *ret_table);
/* The last table of an owner list. It looks at nothing else, and so needs no cryptography. */
WARN_UNUSED enum status owner_table_of_list(struct view list, struct owner_table *ret_table);
/* The same for the hexadecimal text that the audit log has. The result points into `room`. */
bool owner_table_of_hex(struct view text, uint8_t room[OWNER_TABLE_SIZE_MAX],
                        struct owner_table *ret_table);
/* STATUS_MALFORMED if the parser would refuse it. */
WARN_UNUSED enum status owner_table_build(const struct owner_table *table,
                                          struct bytes *ret_document);
/* Table number 0. A second key of all zeroes is left out. */
struct owner_table owner_table_initial(const struct digest *subject, const struct digest *first,
                                       const struct digest *second);

/* For a key that is no owner, the result is all zeroes. */
struct owner_entry owner_table_find(const struct owner_table *table, const struct digest *key_id);
unsigned owner_table_admin_count(const struct owner_table *table);
/* Whether one of the table's administrators is none in the other table. */
bool owner_table_has_admin_not_in(const struct owner_table *table, const struct owner_table *other);
/* Whether both give the same keys the same roles. */
bool owner_table_same_roles(const struct owner_table *one, const struct owner_table *other);
/* OWNER_NONE removes the key. Returns false if the table is full. */
bool owner_table_set(struct owner_table *table, const struct digest *key_id, enum owner_role role);

/*
 * Former owners are the keys that have lost a role, the latest last, each as the beginning of its
 * id. They give no rights, and only let `vm apply` refuse an outdated file.
 */
enum { FORMER_OWNER_SIZE = 8, FORMER_OWNERS_SIZE_MAX = 64 * FORMER_OWNER_SIZE };
bool former_owners_have(struct view former, const struct digest *key_id);
/* Adds the keys whose role is lower in `after`. The oldest ones make room for them. */
WARN_UNUSED enum status former_owners_extend(struct view former, const struct owner_table *before,
                                             const struct owner_table *after,
                                             struct bytes *ret_former);

#endif
