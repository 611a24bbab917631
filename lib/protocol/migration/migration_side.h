/* The two sides of a migration. */
#ifndef TCCP_PROTOCOL_MIGRATION_SIDE_H
#define TCCP_PROTOCOL_MIGRATION_SIDE_H

enum migration_side { SIDE_SOURCE, SIDE_DESTINATION, SIDE_COUNT };

#endif
