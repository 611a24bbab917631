/* The driver for disks in a local or a shared directory. disk_directory.h describes the files. */
#ifndef TCCP_NODEAGENT_DIRECTORY_DRIVER_H
#define TCCP_NODEAGENT_DIRECTORY_DRIVER_H

#include "nodeagent/storage/storage.h"

/* `marked_path` is NULL for a directory that needs no mark (storage_mark.h). Both paths have to
 * outlive the result. */
struct storage storage_of_directory(const char *path, const char *marked_path);

#endif
