/* Internal to the core: the layouts of the commands and records of proto/command.proto. */
#ifndef TCCP_CORE_SCHEMA_H
#define TCCP_CORE_SCHEMA_H

#include "tcd/core/codec/command.h"
#include "tcd/core/codec/layout.h"

#include "proto/command.pb-c.h"

/* Of struct command: what all kinds have, and what each has in its field of Command. */
const struct layout *command_layout(void);
struct command_body {
    Tccp__Log__Command__KindCase field;
    const struct layout *(*layout)(void);
};
extern const struct command_body command_bodies[COMMAND_KIND_COUNT];

/* Of struct registry. */
const struct layout *snapshot_header_layout(void);
/* Each of the struct that it is named after. */
const struct layout *perimeter_record_layout(void);
const struct layout *member_record_layout(void);
const struct layout *user_record_layout(void);
const struct layout *node_record_layout(void);
const struct layout *registration_layout(void); /* the rest of a NodeRecord, if it ever had one */
const struct layout *session_record_layout(void);
const struct layout *result_record_layout(void);
const struct layout *vm_record_layout(void);
const struct layout *second_disk_record_layout(void);
const struct layout *network_record_layout(void);
const struct layout *quota_layout(void);
const struct layout *team_document_record_layout(void);

#endif
