/*
 * Refusals: why something that was asked for, or shown as proof, was turned down.
 *
 * A refusal has a stable, machine-readable name (JSON output, audit log, metrics), a sentence for
 * people, what exactly was seen, and what to do next. Names once published stay.
 */
#ifndef TCCP_BASE_REFUSAL_H
#define TCCP_BASE_REFUSAL_H

#include "lib/base/status.h"

#include <stdint.h>

/* Only the first says something about the host, or the person, that is refused. */
enum refusal_cause {
    REFUSAL_CAUSE_ASKER, /* who asks, what for, or with which proof */
    REFUSAL_CAUSE_BUSY,  /* the coordinator cannot now; a node keeps its registration */
    REFUSAL_CAUSE_RACE,  /* the state moved meanwhile; a node registers anew */
};

/* `status` gives the same advice. */
#define ENDORSEMENT_EXPIRED_REMEDY                                                                 \
    "with a key holder's challenge, run `tccpctl cluster request --addr unix:/run/tccp/tcd.sock "  \
    "--challenge HEX` on a member's machine (for a closed one, use --addr relay:HOST), and "       \
    "follow the steps that it prints (docs/operate/emergencies.md)"

/* code, stable name, exit status of tccpctl (EXIT_...), cause (REFUSAL_CAUSE_...), sentence, what
 * to do next ("" if the sentence says it all). Other processes, which may be of another release,
 * receive the name and never the number. After a change, run build-aux/code-tables. */
#define REFUSAL_LIST(X)                                                                            \
    X(NONE, "none", FAILED, ASKER, "accepted", "")                                                 \
    /* messages */                                                                                 \
    X(MALFORMED, "malformed", FAILED, ASKER, "the message or file is malformed", "")               \
    X(TOO_LARGE, "too-large", FAILED, ASKER, "the message or file is larger than its limit", "")   \
    X(OUT_OF_ORDER, "out-of-order", FAILED, ASKER,                                                 \
      "the message does not belong at this point of the protocol", "")                             \
    X(VERSION, "version", FAILED, ASKER, "the other side speaks another version of the protocol",  \
      "upgrade the older side")                                                                    \
    X(RATE, "rate", FAILED, BUSY, "too many attempts", "wait and try again")                       \
    /* perimeter documents */                                                                      \
    X(WRONG_PERIMETER, "wrong-perimeter", UNTRUSTED, ASKER,                                        \
      "the document or proof belongs to another perimeter", "")                                    \
    X(BAD_SIGNATURE, "bad-signature", UNTRUSTED, ASKER, "the signature is not valid", "")          \
    X(TOO_FEW_SIGNATURES, "too-few-signatures", UNTRUSTED, ASKER,                                  \
      "fewer keys signed than the perimeter's threshold",                                          \
      "have more key holders sign it, with the same `tccpctl ete` command as the first")           \
    X(DUPLICATE_SIGNER, "duplicate-signer", UNTRUSTED, ASKER,                                      \
      "one key signed twice; each counts once", "have another key holder sign it")                 \
    X(UNKNOWN_SIGNER, "unknown-signer", UNTRUSTED, ASKER,                                          \
      "the signing key is not a key of this perimeter", "")                                        \
    X(UNDECLARED_REPLACEMENT, "undeclared-replacement", FAILED, ASKER,                             \
      "a host's TPM differs from the one in the current manifest, and `replaces` does not "        \
      "declare the change",                                                                        \
      "add `replaces =` with the previous `ek` to the node's section, so that the signers see "    \
      "the replacement")                                                                           \
    X(OLD_VERSION, "old-version", UNTRUSTED, ASKER,                                                \
      "the manifest is not newer than the one in force",                                           \
      "merge what others changed (`tccpctl perimeter diff OLD NEW` shows it), then raise "         \
      "`version` above theirs; `tccpctl perimeter edit MANIFEST` adds one")                        \
    X(OLD_EPOCH, "old-epoch", UNTRUSTED, ASKER, "the epoch is older than one seen before", "")     \
    X(OLD_SUCCESSION, "old-succession", UNTRUSTED, ASKER,                                          \
      "the perimeter's keys are older than those seen before", "")                                 \
    X(EPOCH_MISMATCH, "epoch-mismatch", UNTRUSTED, ASKER,                                          \
      "the documents are for different epochs",                                                    \
      "check for a file from before a rotation, and use its counterpart of the later epoch")       \
    X(MANIFEST_EXPIRED, "manifest-expired", UNTRUSTED, ASKER, "the manifest has expired",          \
      "make its next version with `tccpctl perimeter edit MANIFEST --validity 365d`, have that "   \
      "signed (`tccpctl ete sign MANIFEST --key KEY`), and use or apply it")                       \
    X(NOT_YET_VALID, "not-yet-valid", UNTRUSTED, ASKER, "the document is not valid yet",           \
      "check this machine's clock")                                                                \
    X(ENDORSEMENT_EXPIRED, "endorsement-expired", UNTRUSTED, ASKER,                                \
      "the cluster's endorsement has expired", ENDORSEMENT_EXPIRED_REMEDY)                         \
    X(ENDORSEMENT_MISSING, "endorsement-missing", UNTRUSTED, ASKER,                                \
      "the coordinator presents no endorsement", "")                                               \
    X(VERSION_SIGNED, "version-signed", UNTRUSTED, ASKER,                                          \
      "this key has already signed another manifest of the same version",                          \
      "raise `version` with `tccpctl perimeter edit MANIFEST`")                                    \
    X(EPOCH_ENDORSED, "epoch-endorsed", UNTRUSTED, ASKER,                                          \
      "another seed has already been endorsed for this epoch",                                     \
      "endorse a request from the running coordinator (`tccpctl cluster request`); if a "          \
      "rotation has lost its new seed, skip that epoch")                                           \
    X(ERA_BEGUN, "era-begun", UNTRUSTED, ASKER,                                                    \
      "this key has ordered another recovery into this era",                                       \
      "give --era with the next number, but only if that recovery was not carried out or its "     \
      "members are lost too")                                                                      \
    X(RECOVERY_VOID, "recovery-void", FAILED, ASKER,                                               \
      "this recovery cannot be carried out any more",                                              \
      "if the majority is still lost, make a new request with `tccpctl cluster recover`, again "   \
      "with --backup if you used one")                                                             \
    X(BACKUP_DAMAGED, "backup-damaged", UNTRUSTED, ASKER,                                          \
      "the backup is not as the coordinator wrote it", "use another copy, or an earlier backup")   \
    X(SHARE_DAMAGED, "share-damaged", UNTRUSTED, ASKER,                                            \
      "a key holder's share of the seed is damaged",                                               \
      "that holder runs `tccpctl ete recover REQUEST --manifest SIGNED --key KEY` again, which "   \
      "replaces the share in the order")                                                           \
    X(TOO_FEW_SHARES, "too-few-shares", UNTRUSTED, ASKER,                                          \
      "too few key holders have released their shares of the seed",                                \
      "pass the order on to another key holder, who runs `tccpctl ete recover REQUEST --manifest " \
      "SIGNED --key KEY`")                                                                         \
    /* certificates and connections */                                                             \
    X(CERTIFICATE_CHAIN, "certificate-chain", UNTRUSTED, ASKER,                                    \
      "the certificate does not chain to the endorsed coordinator", "")                            \
    X(CERTIFICATE_ROLE, "certificate-role", UNTRUSTED, ASKER,                                      \
      "the certificate is for another role", "")                                                   \
    X(CERTIFICATE_EXPIRED, "certificate-expired", UNTRUSTED, ASKER, "the certificate has expired", \
      "")                                                                                          \
    X(NOT_AUTHORIZED, "not-authorized", DENIED, ASKER, "this identity may not do that", "")        \
    /* TPM identity */                                                                             \
    X(EK_NOT_IN_MANIFEST, "ek-not-in-manifest", UNTRUSTED, ASKER,                                  \
      "the TPM's endorsement key is not in the manifest",                                          \
      "add the host to the manifest, have it signed, and apply it")                                \
    X(EK_CERTIFICATE, "ek-certificate", UNTRUSTED, ASKER,                                          \
      "the endorsement key certificate is not acceptable", "")                                     \
    X(EK_CHAIN, "ek-chain", UNTRUSTED, ASKER,                                                      \
      "the endorsement key certificate comes from a manufacturer CA that the manifest does not "   \
      "name",                                                                                      \
      "if that CA is to be trusted, add `manufacturer_ca = <base64 of its DER form>` to the "      \
      "manifest's text, have it signed, and apply it")                                             \
    X(EK_MISMATCH, "ek-mismatch", UNTRUSTED, ASKER,                                                \
      "the endorsement key does not match its certificate, or does not use a known template", "")  \
    X(AK_ATTRIBUTES, "ak-attributes", UNTRUSTED, ASKER,                                            \
      "the attestation key is not a restricted, TPM-bound signing key", "")                        \
    X(AK_NAME, "ak-name", UNTRUSTED, ASKER, "the attestation key is not the one that was named",   \
      "")                                                                                          \
    X(CREDENTIAL, "credential", UNTRUSTED, ASKER,                                                  \
      "the activated credential is wrong: the attestation key and the endorsement key belong to "  \
      "different TPMs",                                                                            \
      "")                                                                                          \
    X(KEY_POSSESSION, "key-possession", UNTRUSTED, ASKER,                                          \
      "the trusted key's owner did not prove that it holds it", "")                                \
    X(KEY_REUSED, "key-reused", UNTRUSTED, ASKER, "a nonce or trusted key was seen before", "")    \
    /* quote */                                                                                    \
    X(QUOTE_NOT_A_QUOTE, "quote-not-a-quote", UNTRUSTED, ASKER,                                    \
      "the signed structure is not a TPM quote", "")                                               \
    X(QUOTE_SIGNATURE, "quote-signature", UNTRUSTED, ASKER,                                        \
      "the quote's signature is not valid for the attestation key", "")                            \
    X(QUOTE_SCHEME, "quote-scheme", UNTRUSTED, ASKER,                                              \
      "the signature scheme does not match the attestation key", "")                               \
    X(QUOTE_BINDING, "quote-binding", UNTRUSTED, ASKER,                                            \
      "the quote was made for another nonce, key, perimeter or connection", "")                    \
    X(QUOTE_BANK, "quote-bank", UNTRUSTED, ASKER, "the quote is not over the SHA-256 PCR bank",    \
      "enable the SHA-256 bank in the firmware")                                                   \
    X(QUOTE_SELECTION, "quote-selection", UNTRUSTED, ASKER,                                        \
      "the quote does not cover the PCRs that were asked for", "")                                 \
    X(QUOTE_DIGEST, "quote-digest", UNTRUSTED, ASKER,                                              \
      "the logs do not replay to the PCR values that were quoted",                                 \
      "something extended a PCR and is in no log: find out what, and reboot the host. If this "    \
      "happens after every boot, the firmware's log is full or faulty: update the firmware, or "   \
      "list PCR values instead (`tccpctl policy learn --values`)")                                 \
    X(RESET, "reset", UNTRUSTED, ASKER, "the TPM was reset or restarted since the registration",   \
      "the node must register again")                                                              \
    X(CLOCK, "clock", UNTRUSTED, ASKER, "the TPM's clock did not advance", "")                     \
    X(FIRMWARE, "firmware", UNTRUSTED, ASKER,                                                      \
      "the policy does not allow the TPM's firmware version",                                      \
      "if the version is wanted, add it to the policy")                                            \
    /* logs and policy */                                                                          \
    X(EVENT_LOG, "event-log", UNTRUSTED, ASKER,                                                    \
      "the firmware's event log is malformed or inconsistent, or of a kind that is not supported", \
      "")                                                                                          \
    X(IMA_LOG, "ima-log", UNTRUSTED, ASKER,                                                        \
      "the IMA log is malformed or inconsistent, or of a kind that is not supported", "")          \
    X(EVENT_UNEXPECTED, "event-unexpected", UNTRUSTED, ASKER,                                      \
      "the boot has an event that the policy does not expect",                                     \
      "if the change is wanted, add the event's digest to the policy")                             \
    X(EVENT_MISSING, "event-missing", UNTRUSTED, ASKER,                                            \
      "an event that the policy expects is missing from the boot", "")                             \
    X(SECURE_BOOT, "secure-boot", UNTRUSTED, ASKER,                                                \
      "the Secure Boot state does not match the policy", "")                                       \
    X(FILE_NOT_ALLOWED, "file-not-allowed", UNTRUSTED, ASKER,                                      \
      "a file was run or read that the policy does not allow",                                     \
      "if the change is wanted, add the file's digest or signer to the policy")                    \
    X(IMA_VIOLATION, "ima-violation", UNTRUSTED, ASKER,                                            \
      "a file was written while it was measured",                                                  \
      "if that is expected for this file, add `except_violation` for its path to the policy")      \
    X(PCR_NOT_ALLOWED, "pcr-not-allowed", UNTRUSTED, ASKER,                                        \
      "a PCR has a value that the policy does not allow",                                          \
      "if the change is wanted, add the value where the PCR is listed: in the manifest's text, "   \
      "or in a reference set's")                                                                   \
    X(POLICY_MISSING, "policy-missing", FAILED, ASKER,                                             \
      "there is no policy for this, or no host matches it",                                        \
      "no host matches such a policy: `tccpctl policy lint POLICY` says what it lacks")            \
    X(NOT_PREDICTABLE, "not-predictable", FAILED, ASKER,                                           \
      "the boot measurements of this image cannot be predicted", "")                               \
    X(UNREADABLE, "unreadable", FAILED, ASKER, "a file cannot be read", "")                        \
    X(REFERENCE_MISSING, "reference-missing", FAILED, ASKER,                                       \
      "the coordinator does not have a reference set that the manifest names",                     \
      "upload it: `tccpctl policy upload FILE`, or `tccpctl perimeter apply MANIFEST --with "      \
      "FILE`")                                                                                     \
    X(REFERENCE_ENDED, "reference-ended", FAILED, ASKER,                                           \
      "every reference set that the policy enforces has expired",                                  \
      "`tccpctl policy enable POLICY SET --manifest FILE` names one; have the manifest signed, "   \
      "and apply it")                                                                              \
    X(REFERENCE_DIGEST, "reference-digest", UNTRUSTED, ASKER,                                      \
      "the reference set does not match its digest",                                               \
      "upload the whole file again: `tccpctl policy upload FILE`")                                 \
    /* the replicated state */                                                                     \
    X(STALE_VERSION, "stale-version", FAILED, RACE,                                                \
      "the state changed while the request was being processed", "try again")                      \
    X(LEVEL, "level", FAILED, ASKER, "not all members of the coordinator understand this yet",     \
      "upgrade the other members; `tccpctl cluster members` says which are older")                 \
    X(UNKNOWN_REQUEST, "unknown-request", FAILED, ASKER,                                           \
      "the outcome of this request is not known any more",                                         \
      "check the state, then decide whether to repeat the request")                                \
    X(NOT_FOUND, "not-found", NOT_FOUND, ASKER, "not found", "")                                   \
    X(ALREADY_EXISTS, "already-exists", FAILED, ASKER, "it exists already", "")                    \
    X(NO_LEASE, "no-lease", FAILED, ASKER, "the node has no live lease", "")                       \
    X(NODE_REVOKED, "node-revoked", FAILED, ASKER, "the node was revoked", "")                     \
    X(NODE_QUARANTINED, "node-quarantined", FAILED, ASKER, "the node is quarantined", "")          \
    X(WRONG_STATE, "wrong-state", FAILED, ASKER, "that is not possible in its current state", "")  \
    X(GENERATION, "generation", FAILED, ASKER, "the order or grant is for an older generation",    \
      "")                                                                                          \
    X(REGISTRATION, "registration", FAILED, ASKER,                                                 \
      "the order or grant is for another registration", "")                                        \
    X(TOMBSTONE, "tombstone", FAILED, ASKER,                                                       \
      "this VM was deleted; its ticket cannot be used again", "launch a new VM, without --again")  \
    X(NO_PLACEMENT, "no-placement", FAILED, ASKER, "no node can run the VM",                       \
      "try again when there is such a node; if nodes only lack room, ask for less")                \
    X(LIMIT, "limit", FAILED, BUSY, "a limit of the coordinator is reached", "")                   \
    X(MEMBERS_FULL, "members-full", FAILED, BUSY, "the coordinator's disks are nearly full",       \
      "an operator has to free some space; `tccpctl status` says where and how")                   \
    X(NOT_READY, "not-ready", NOT_READY, BUSY, "the coordinator is not ready", "")                 \
    /* tickets, images, orders */                                                                  \
    X(TICKET, "ticket", UNTRUSTED, ASKER,                                                          \
      "the ticket cannot be opened: it is for another perimeter, epoch or manifest",               \
      "seal it again")                                                                             \
    X(TICKET_EXPIRED, "ticket-expired", FAILED, ASKER, "the ticket has expired", "seal it again")  \
    X(NO_DISK_IMAGE, "no-disk-image", FAILED, ASKER,                                               \
      "the file is not a disk image that can be sealed",                                           \
      "`tccpctl help image seal` says what can be sealed")                                         \
    X(NO_ROOM, "no-room", FAILED, ASKER, "the destination disk is full",                           \
      "make room, then try again")                                                                 \
    X(IMAGE_DIGEST, "image-digest", UNTRUSTED, ASKER,                                              \
      "the image does not match the digests in its manifest", "")                                  \
    X(ORDER, "order", FAILED, ASKER,                                                               \
      "the order is not for this node, or not from this coordinator", "")                          \
    X(PROOF, "proof", UNTRUSTED, ASKER, "the proof does not verify", "")                           \
    X(GRANT_EXPIRED, "grant-expired", FAILED, ASKER,                                               \
      "the run grant has expired or is not valid yet", "")                                         \
    X(DEVELOPMENT, "development", FAILED, ASKER,                                                   \
      "this host is set up for development, but the perimeter is not",                             \
      "remove `development` from its configuration, and let it lock memory")                       \
    X(NODE_ABSENT, "node-absent", NOT_READY, ASKER,                                                \
      "the node has no connection to the coordinator",                                             \
      "an operator starts its agent, or checks its log; `tccpctl node get NAME` shows its last "   \
      "renewal")                                                                                   \
    /* documents that would end a coordinator that runs */                                         \
    X(OTHER_SEED, "other-seed", FAILED, ASKER,                                                     \
      "the documents are not for the running coordinator's seed, and would stop it permanently",   \
      "for a new seed, use `tccpctl cluster rotate MANIFEST`; otherwise keep `epoch` in the "      \
      "manifest, and have a `tccpctl cluster request` endorsed")                                   \
    X(MEMBERS_DROPPED, "members-dropped", FAILED, ASKER,                                           \
      "the manifest drops more than half of the members at once, and would stop the coordinator",  \
      "drop or replace them one by one, each with a manifest of its own; `tccpctl cluster "        \
      "members` shows when the next may follow")                                                   \
    X(MEMBER_UNFIT, "member-unfit", FAILED, ASKER,                                                 \
      "the leader does not match the manifest's new policy for members: no node would trust it",   \
      "allow its values too; or boot the members into what is allowed, one by one, and then "      \
      "`tccpctl cluster step-down`")                                                               \
    X(NO_OPERATOR, "no-operator", FAILED, ASKER, "no operator would be left to apply a manifest",  \
      "name an operator in the manifest, or add one with `tccpctl user add NAME --role operator "  \
      "--public-key FILE`")                                                                        \
    /* networks, quotas, guests */                                                                 \
    X(NODES_TOO_OLD, "nodes-too-old", FAILED, ASKER,                                               \
      "the nodes that could run the VM have a release without networks, consoles and boot data",   \
      "ask the operator to upgrade agent and launcher")                                            \
    X(QUOTA, "quota", DENIED, ASKER, "the customer's quota is reached",                            \
      "`tccpctl quota list` shows what is used; ask the operator for more, or use less")           \
    X(NETWORK_UNKNOWN, "network-unknown", NOT_FOUND, ASKER,                                        \
      "there is no such network for this user",                                                    \
      "`tccpctl network list` shows the available networks")                                       \
    X(NETWORK_FULL, "network-full", FAILED, ASKER, "the network has no address left",              \
      "delete a VM that is on it, or use another network")                                         \
    X(PRIVATE_NETWORK, "private-network", FAILED, ASKER,                                           \
      "the VM cannot be in that private network", "")                                              \
    X(NETWORK_IN_USE, "network-in-use", FAILED, ASKER, "VMs have NICs on the network",             \
      "`tccpctl vm list -o wide` shows them; they have to be deleted first")                       \
    X(CARD, "card", FAILED, ASKER, "the node cannot create the VM's NIC",                          \
      "the operator can find the cause in the log of the node's launcher")                         \
    X(NO_CONSOLE, "no-console", FAILED, ASKER, "the VM's console is not available", "")            \
    X(IMAGE_SOURCE, "image-source", FAILED, ASKER,                                                 \
      "the image cannot be fetched from its location", "")                                         \
    X(DISK_OLDER, "disk-older", UNTRUSTED, ASKER,                                                  \
      "the disk is older than the state that the coordinator recorded",                            \
      "have the operator restore its latest files; only if they are gone, continue from this "     \
      "state with `tccpctl vm disk accept NAME`")                                                  \
    X(DISK_NEWER, "disk-newer", UNTRUSTED, ASKER,                                                  \
      "the disk has writes that the coordinator has no record of",                                 \
      "if the coordinator was recovered, continue from this state with `tccpctl vm disk accept "   \
      "NAME`")                                                                                     \
    X(DISK_CHANGED, "disk-changed", UNTRUSTED, ASKER,                                              \
      "the disk's files were changed, damaged or mixed",                                           \
      "have the operator restore its latest files")                                                \
    X(DISK_MISSING, "disk-missing", FAILED, ASKER, "the disk's files cannot be reached",           \
      "have the operator restore the directory, then run `tccpctl vm start NAME`; `tccpctl vm "    \
      "disk copies` lists other copies, also deleted ones, which `tccpctl vm rescue --from-nodes " \
      "NAME --out DIR` reads")                                                                     \
    X(EXPORT, "export", FAILED, ASKER, "the VM's node cannot export the disk's files",             \
      "the disk is not harmed; ask the operator, then try again")                                  \
    X(REQUEST_NOT_FRESH, "request-not-fresh", UNTRUSTED, ASKER,                                    \
      "the request does not answer the key holders' challenge",                                    \
      "ask for a new one with `tccpctl cluster request --challenge CHALLENGE`")                    \
    /* consequences of a change, which an operator can accept by name */                           \
    X(QUORUM_LOSS, "quorum-loss", FAILED, ASKER, "the members that remain would have no majority", \
      "first repair the members that would not count, or drop those instead")                      \
    X(STRANDED_DISKS, "stranded-disks", FAILED, ASKER,                                             \
      "persistent disks would become unreachable",                                                 \
      "keep a node that can use them; `tccpctl node drain NAME` moves only running VMs that may "  \
      "migrate, and owners can `tccpctl vm export NAME DIR` the others")                           \
    X(DISPLACED_CUSTOMERS, "displaced-customers", FAILED, ASKER,                                   \
      "the manifest would remove customers, and operators could then delete their VMs",            \
      "give the manifest's operators and auditors names and keys that no customer has")            \
    X(STORAGE_UNAVAILABLE, "storage-unavailable", FAILED, ASKER,                                   \
      "the node cannot use its storage",                                                           \
      "the disk is not harmed; the operator has to mount the storage, or mark it if it is new")    \
    /* snapshots */                                                                                \
    X(DISK_UNREACHABLE, "disk-unreachable", FAILED, ASKER,                                         \
      "no trusted node can read the disk now",                                                     \
      "try again when an operator has brought its node back; `tccpctl vm get NAME` shows its "     \
      "state")                                                                                     \
    X(BACKUP_PART, "backup-part", UNTRUSTED, ASKER, "a part of the backup is missing or changed",  \
      "put that file back, or name an earlier backup; `tccpctl vm backup create NAME --full` "     \
      "makes one that needs no other")                                                             \
    /* images */                                                                                   \
    X(IMAGE_STORE, "image-store", FAILED, ASKER, "the image store cannot be used",                 \
      "run the command again; if it fails again, tell the operator")                               \
    /* the audit log */                                                                            \
    X(AUDIT_ALTERED, "audit-altered", UNTRUSTED, ASKER, "the audit data were changed or cut off",  \
      "do not rely on them; get a new copy with `tccpctl audit export --out FILE`")                \
    X(AUDIT_FORK, "audit-fork", UNTRUSTED, ASKER,                                                  \
      "the audit log contradicts what the coordinator has signed",                                 \
      "keep your exports as evidence, and tell the ETE's key holders")                             \
    X(AUDIT_ROLLBACK, "audit-rollback", UNTRUSTED, ASKER, "the audit log was rolled back",         \
      "keep your exports as evidence, and tell the ETE's key holders")                             \
    X(AUDIT_GAP, "audit-gap", UNTRUSTED, ASKER, "entries of the audit log are missing",            \
      "an operator can restore them from an export with `tccpctl audit import FILE`")              \
    /* policy changes */                                                                           \
    X(POLICY_CHANGE, "policy-change", FAILED, ASKER,                                               \
      "the VM's policy cannot be changed in this way",                                             \
      "launch a new VM with this policy; `tccpctl vm copy NAME NEW-NAME` keeps a persistent "      \
      "disk's contents")                                                                           \
    X(POLICY_OUTDATED, "policy-outdated", UNTRUSTED, ASKER,                                        \
      "the VM's latest policy change is missing",                                                  \
      "if the coordinator was recovered, an owner stops the VM and runs `tccpctl vm policy set "   \
      "NAME`; otherwise tell the ETE's key holders")                                               \
    X(OWNERS_OUTDATED, "owners-outdated", UNTRUSTED, ASKER,                                        \
      "the latest list of owners is missing",                                                      \
      "if the coordinator was recovered, run `tccpctl vm owner restore`; otherwise tell the "      \
      "ETE's key holders")                                                                         \
    /* closed hosts */                                                                             \
    X(NOT_CLOSED, "not-closed", UNTRUSTED, ASKER, "the hosts are not shown to be closed", "")      \
    X(NOT_STRICT, "not-strict", UNTRUSTED, ASKER, "the conditions of strict mode are not met", "") \
    /* key shares */                                                                               \
    X(NOT_APPROVED, "manifest-not-approved", DENIED, ASKER,                                        \
      "the key share is pinned to manifests that the customer has approved",                       \
      "run `tccp-share approve` on the machine that answers for the share")                        \
    X(NOT_LOGGED, "share-not-logged", FAILED, ASKER,                                               \
      "the release of the key share could not be written to the customer's log",                   \
      "see the messages of tccp-share, which name the file")                                       \
    /* recoveries */                                                                               \
    X(DISK_MAY_EXIST, "disk-may-exist", FAILED, ASKER,                                             \
      "the disk would be blank, but may have data that a recovery has forgotten",                  \
      "`tccpctl vm disk copies` lists the copies, and `tccpctl vm rescue --from-nodes NAME --out " \
      "DIR` reads one")

enum refusal_code {
#define X(code, ...) REFUSAL_##code,
    REFUSAL_LIST(X)
#undef X
        REFUSAL_CODE_COUNT
};

enum { REFUSAL_DETAIL_SIZE = 256, FINDING_SUBJECT_SIZE = 168, FINDING_VALUE_SIZE = 96 };

/* What a check of evidence took offence at, for machines and for whoever has to mend it; all three
 * are empty where a refusal is about no single thing. Printable. */
struct finding {
    char subject[FINDING_SUBJECT_SIZE]; /* a file's path, "event 12, PCR 4, ...", "PCR 7", "dbx" */
    char expected[FINDING_VALUE_SIZE];  /* mostly a digest in hex; "nothing" */
    char seen[FINDING_VALUE_SIZE];
};

struct refusal {
    enum refusal_code code;
    char detail[REFUSAL_DETAIL_SIZE]; /* What exactly was seen and expected; may be empty. No
                                         secrets. */
    struct finding finding;
};

const char *refusal_name(enum refusal_code code);
const char *refusal_sentence(enum refusal_code code);
const char *refusal_hint(enum refusal_code code);
enum refusal_cause refusal_cause(enum refusal_code code);
/* The code of a stable name; REFUSAL_CODE_COUNT when there is none. */
enum refusal_code refusal_of_name(const char *name);

/*
 * Fills *ret_refusal (which may be NULL) and returns STATUS_REFUSED, so that a check reads
 * `return refuse(refusal, REFUSAL_QUOTE_BANK, "bank 0x%04x", bank);`
 */
WARN_UNUSED PRINTF_LIKE(3, 4) enum status
    refuse(struct refusal *ret_refusal, enum refusal_code code, const char *format, ...);

/* The same, with the finding; longer texts are cut. */
struct finding_texts {
    const char *subject, *expected, *seen;
};
WARN_UNUSED PRINTF_LIKE(4, 5) enum status
    refuse_about(struct refusal *ret_refusal, enum refusal_code code, struct finding_texts finding,
                 const char *format, ...);

/* refuse() as a value, where nothing is to be returned. */
PRINTF_LIKE(2, 3) struct refusal refusal_make(enum refusal_code code, const char *format, ...);

#endif
