/*
 * What a machine's whole firmware log will be when it boots another image: from the log of one good
 * boot of that type of machine, with whatever kernel, and the image. Sans-I/O.
 *
 * An image cannot know the firmware's own events, and a boot that was learned cannot know the next
 * image. So each gives what it knows. Everything is the firmware's until it turns to the boot
 * options (boot_path.h). After that, these events of the learned log belong to what was booted
 * then, and are replaced: the code in PCR 4 from the boot loader on, the authorities of PCR 7, what
 * a boot loader tagged in PCR 5, and all of PCR 8 and above. In the place of the boot loader come
 * the image's events (uki.h), and before them, under Secure Boot, its authority, computed from the
 * learned db; the firmware measures an authority once. The separators, the actions, the partition
 * table and the end of boot services stay.
 */
#ifndef TCCP_PREDICT_BOOT_H
#define TCCP_PREDICT_BOOT_H

#include "lib/predict/prediction.h"

/*
 * The prediction has every event of that boot but EV_NO_ACTION. Refusals: those of
 * boot_path_read(), uki_predict() and authenticode_authority();
 * REFUSAL_SECURE_BOOT when PCR 7 does not tell the state, or the firmware measures authorities in
 * another way.
 */
WARN_UNUSED enum status boot_predict(struct view good_log, struct view image,
                                     struct prediction *ret_prediction,
                                     struct refusal *ret_refusal);

/* Refuses a log from which the boot of no image can be predicted. */
WARN_UNUSED enum status boot_check_predictable(struct view good_log, struct refusal *ret_refusal);

/*
 * The values of PCRs that a prediction from that log leads to, of those that it has events of: for
 * a manifest's policy that knows nothing but values. PCR 0 is as in the good boot: its start value
 * is the firmware's choice, and no image extends it. Refusals: those of event_log_replay().
 */
WARN_UNUSED enum status boot_predict_values(struct view good_log,
                                            const struct prediction *prediction,
                                            struct pcr_bank *ret_bank, struct refusal *ret_refusal);

#endif
