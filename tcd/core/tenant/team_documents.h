/*
 * The document in which a team's EC2 endpoints keep their records (docs/adr/0199-ec2-endpoint.md).
 * Its writers sign and encrypt it, so the coordinator only stores it and orders its versions.
 *
 * Invariants:
 * - Only its founder creates a document, and only the members that it lists replace it.
 * - A replacement names the version that it replaces, so no writer overwrites what it has not seen.
 * - A firewall that was derived from one version is refused once there is another.
 */
#ifndef TCCP_CORE_TEAM_DOCUMENTS_H
#define TCCP_CORE_TEAM_DOCUMENTS_H

#include "tcd/core/registry.h"

struct team_document {
    struct digest founder; /* key id */
    unsigned member_count;
    struct digest members[CORE_TEAM_MEMBER_COUNT_MAX];
    struct bytes content;
    struct digest version; /* SHA-256 of the content */
};
void team_document_free(void *document);
DEFINE_OWN_POINTER(team_document, team_document_free)

/* NULL if there is none, or if the key is not a member. */
const struct team_document *team_document_for(const struct registry *registry,
                                              const struct digest *founder,
                                              const struct digest *key_id);

/* --- internal to the core --- */

enum refusal_code team_document_set(struct registry *registry, const struct command *command);
/* Refuses with OUT_OF_ORDER unless this is the present version. Zeroes stand for no document. */
enum refusal_code team_document_check_version(struct registry *registry,
                                              const struct digest *founder,
                                              const struct digest *version);
/* Takes the document over. */
void team_document_insert(struct registry *registry, struct team_document *document);

#endif
