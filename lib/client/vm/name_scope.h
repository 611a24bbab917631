/*
 * Whose VM or data disk a name or an id may mean.
 *
 * Invariant: for a customer, a name means only what the customer created, or what the customer
 * given as client_context.owner created. Anybody can make the caller the second owner of a VM and
 * call it anything, so a name alone must never lead to another customer's VM.
 */
#ifndef TCCP_CLIENT_NAME_SCOPE_H
#define TCCP_CLIENT_NAME_SCOPE_H

#include "lib/base/text.h"
#include "lib/client/base/context.h"
#include "lib/client/session/session.h"

enum { ID_PREFIX_LENGTH_MIN = 8 };

/* The first owner of a listed VM or disk. */
struct listed_owner {
    struct view key_id;
    const char *name; /* "" for a key that is no user's */
};

struct name_scope {
    /* The key id of the preferred first owner in hexadecimal, or its first 16 digits at least. */
    char key_id[HEX_SIZE(SHA256_SIZE)];
    const char *user; /* instead of key_id: that owner's user name; NULL: key_id counts */
    enum name_reach {
        REACH_ALL,     /* operators and auditors: everybody's names and ids */
        REACH_ALL_IDS, /* customers: the preferred owner's names, and everybody's ids */
        REACH_OWNER,   /* with an owner in the context: nothing of anybody else */
    } reach;
};

/* By the context's owner, or else by the caller. Valid after the session's first answer. */
enum exit_code name_scope_read(const struct client_session *session, struct name_scope *ret_scope);
/* That of a customer with this key id. Pure. */
struct name_scope name_scope_of_customer(struct view key_id);

/* Whether it is the preferred owner's. Pure. */
bool name_scope_prefers(const struct name_scope *scope, struct listed_owner owner);
/* Whether a list shows it. Pure. */
bool name_scope_lists(const struct name_scope *scope, struct listed_owner owner);
/* Whether the word is its name, its id, or a long enough beginning of its id. Pure. */
bool name_scope_matches(const struct name_scope *scope, const char *word, const char *name,
                        struct view id, struct listed_owner owner);

/* For people: "carol (key 0123456789abcdef)". Pure. */
struct phrase listed_owner_text(struct listed_owner owner);

/*
 * How a suggested command has to name a VM or a data disk: "web", or "web --owner carol" if the
 * context has an owner. Without that option, the name would mean something else. Pure.
 */
struct scoped_name {
    char text[384];
};
struct scoped_name scoped_name_of(const struct client_context *client, const char *name);

/* Reports that the word means nothing, although `owner` has a `kind` ("VM") of that name. */
enum exit_code name_scope_report_other(const struct client_context *client, const char *kind,
                                       const char *word, struct listed_owner owner);

#endif
