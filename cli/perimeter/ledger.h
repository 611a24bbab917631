/*
 * What a key of the ETE has signed, in a file beside it (KEY.ledger): so that it never signs two
 * different manifests of one version, two seeds for one epoch, or two recoveries into one era. It
 * is written before the signature leaves the program.
 */
#ifndef TCCP_CLI_LEDGER_H
#define TCCP_CLI_LEDGER_H

#include "cli/common/cli.h"

enum { LEDGER_SIZE_MAX = 1 << 20 };

enum ledger_kind { LEDGER_MANIFEST, LEDGER_ENDORSEMENT, LEDGER_RECOVERY };

/* Notes that the key signs `what` under this number (version, epoch, era); the same again is fine.
 * Reports a refusal where it signed something else under it. */
enum exit_code ledger_note(const struct cli *cli, const char *key_path, enum ledger_kind kind,
                           uint64_t number, const struct digest *what);

#endif
