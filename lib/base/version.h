/* Identifies this build of TCCP. */
#ifndef TCCP_BASE_VERSION_H
#define TCCP_BASE_VERSION_H

/* For example "0.4.0". */
const char *version_number(void);

/* Twelve hexadecimal digits, followed by "-dirty" if the sources had uncommitted changes. It is
 * "unknown" if the sources had no record of their commit, and in test programs. */
const char *version_commit(void);

#endif
