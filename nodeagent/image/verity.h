/*
 * fs-verity for the files of the image cache. The kernel checks each block of a protected file
 * against a hash tree whenever it reads that block from the drive, and fails the read with EIO.
 *
 * The tree and its root are on the drive too. They prove something only to a caller who has
 * verified the content after protecting it, and who compares the digest at each later open.
 */
#ifndef TCCP_NODEAGENT_VERITY_H
#define TCCP_NODEAGENT_VERITY_H

#include "lib/base/sha256.h"

/* Whether the file system of this file or directory has fs-verity. */
bool verity_is_available(int fd);

/* Protects a file that is open for reading, unless it is protected already. This reads the whole
 * file, and nobody can write to it afterwards. Sets errno on failure. */
bool verity_enable(int fd);

/* The digest against which reads from `fd` are checked, or all zeroes if they are not. */
struct digest verity_digest(int fd);

#endif
