/* How long a node keeps the files of a deleted disk. Clients promise this to the disk's owners. */
#ifndef TCCP_PROTOCOL_DISK_RETENTION_H
#define TCCP_PROTOCOL_DISK_RETENTION_H

enum { DISK_KEPT_DAYS = 7 };

#endif
