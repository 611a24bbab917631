/*
 * An approval holds everything that a key holder needs for one signature, and collects the
 * signatures (proto/approval.proto).
 *
 * Invariant: nothing in it is trusted. Its parts are only the files of `ete sign`, `ete
 * endorse` and `ete recover`, which check them as they would check any file from the operator.
 */
#ifndef TCCP_PERIMETER_APPROVAL_H
#define TCCP_PERIMETER_APPROVAL_H

#include "lib/base/protobuf.h"

#include "proto/approval.pb-c.h"

enum { APPROVAL_FORMAT = 1, APPROVAL_FORMAT_STRICT = 2, APPROVAL_FORMAT_RECOVERY = 3 };
enum { APPROVAL_SIZE_MAX = 1 << 30, APPROVAL_LIST_MAX = 10 };

static inline void approval_cleanup(Tccp__Approval **approval)
{
    tccp__approval__free_unpacked(*approval, NULL);
}

/* Afterwards, the variant and the versions are safe as parts of a path and of a command.
 * There is at least one version for members. */
WARN_UNUSED enum status approval_parse(struct view bytes, Tccp__Approval **ret_approval);
/* Whether this can be the version or the variant of an image, and the name of its directory. */
bool approval_word_is_valid(const char *word);

/* What is to be signed, for messages. */
const char *approval_subject(const Tccp__Approval *approval);

/* The signatures are only counted. The command that uses the document verifies them. */
size_t approval_signature_count(const Tccp__Approval *approval);
size_t approval_strict_signature_count(const Tccp__Approval *approval);

#endif
