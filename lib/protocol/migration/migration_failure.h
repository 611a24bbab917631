/*
 * Words in the reason of a failed migration that tell the client which advice to give. The reason
 * is stored as text, and programs of other releases read it, so these words must not change.
 */
#ifndef TCCP_PROTOCOL_MIGRATION_FAILURE_H
#define TCCP_PROTOCOL_MIGRATION_FAILURE_H

#define MIGRATION_TOO_BUSY "the guest writes to memory too fast"
#define MIGRATION_LINK_SLOW "the link between the nodes"

#endif
