/* What `policy learn` and `policy predict` share: a text is made, out of good evidence. */
#ifndef TCCP_CLI_POLICY_MAKE_H
#define TCCP_CLI_POLICY_MAKE_H

#include "cli/policy/evidence_folder.h"

#include "lib/policy/policy.h"

/* An empty policy with the name that --name says. Reported before anything is asked or read: --out
 * names a file that exists, without --force. */
enum exit_code policy_begin(const struct cli *cli, const char *default_name,
                            struct policy **ret_policy);

/*
 * Evidence that is taken for that of a good boot: its quote holds under its own key, over its
 * values. Whoever made the folder vouches for the rest; `path` may
 * name a node instead, which is asked (evidence_named_load()).
 */
enum exit_code good_evidence_load(const struct cli *cli, const char *path,
                                  struct evidence_folder *ret_folder,
                                  struct appraisal *ret_appraisal);

/* Its event log, if it has one, leads to those of PCRs 0 to 9 that are to be judged, apart from
 * PCR_MASK_VENDOR. */
WARN_UNUSED enum status good_log_check(const struct cli *cli, const struct evidence_folder *folder,
                                       const struct appraisal *appraisal,
                                       struct refusal *ret_refusal);

/* Those of PCR_MASK_VENDOR to which its log does not lead. A policy has to pin their values. */
uint32_t unexplained_pcrs(const struct evidence_folder *folder, const struct appraisal *appraisal);

/* Something that the policy leaves open: a note that begins with `about`, and a comment in its
 * text. Without `about`, the note is a warning. */
PRINTF_LIKE(4, 5)
void open_note(const struct cli *cli, const char *about, struct policy *policy, const char *format,
               ...);

/*
 * PCRs of the boot that a policy may judge: those under the quote, but IMA's, those that a running
 * system resets, and those that it extends, as systemd does with PCR 11. That shows where the event
 * log does not lead to what was quoted, from PCR 11 on. PCRs 1 and 5 name network cards and disks,
 * which no other machine has: they are judged with --this-machine. Notes say what is left out.
 */
uint32_t judgeable_pcrs(const struct cli *cli, const char *path,
                        const struct evidence_folder *folder, const struct appraisal *appraisal,
                        struct policy *policy);

/* Says why the policy does not require Secure Boot, where it does not: it was off, or the firmware
 * measures it in another way, and then its events are judged as they were. And what of it was not
 * learned: debug mode. And that there is no initrd. */
void boot_notes(const struct cli *cli, const char *path, struct policy *policy,
                struct view event_log);

/* With --values: the policy is these values of these PCRs, and nothing else. */
WARN_UNUSED enum status policy_add_values(struct policy *policy, const struct pcr_bank *bank,
                                          uint32_t mask);

/* Files that a node may use and that a policy in the making lacks. */
struct node_gaps {
    const struct cli *cli;
    struct policy *policy;
    bool is_for_nodes; /* set by node_gaps_find() */
    size_t count;
};
/* Notes those of lib/policy/node_files.h. */
void node_gaps_find(struct node_gaps *gaps);
/* Notes one, as a warning and as a comment in the text. `context` is a struct node_gaps. */
void node_gap_note(void *context, const char *text);

/* Reports a failure to add what `source` holds to a policy. */
enum exit_code policy_source_report(const struct cli *cli, const struct policy *policy,
                                    const char *verb, const char *source, enum status status,
                                    const struct refusal *refusal);

/* The text, to standard output; or to --out, and then what it is in short. */
enum exit_code policy_write(const struct cli *cli, const struct policy *policy);

#endif
