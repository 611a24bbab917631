#include "lib/client/vm/vm_tpm.h"

void vm_tpm_warn(const struct client_context *client, enum vtpm_loss loss)
{
    static const struct {
        const char *code, *text;
    } warnings[] = {
        [VTPM_NOT_IN_BACKUP] = {"vtpm-not-in-backup",
                                "the vTPM is NOT in the backup. A LUKS volume that is sealed to it "
                                "opens from the backup only with a passphrase or a recovery key"},
        [VTPM_NOT_IMPORTED] =
            {"vtpm-not-imported",
             "the new VM does NOT have the keys of the original's vTPM. Open sealed "
             "volumes with a passphrase or a recovery key, and seal them again"},
        [VTPM_RESTORED] =
            {"vtpm-restored",
             "the vTPM goes back with the boot disk. Keys that it has stored since "
             "then are lost, even if a data disk needs them, and its counters go back"},
        [VTPM_ACCEPTED] = {"vtpm-accepted",
                           "the vTPM continues from that state too. Keys that are not in it are "
                           "lost, even if a data disk needs them, and its counters can go back"},
        [VTPM_DELETED] =
            {"vtpm-deleted",
             "the vTPM is deleted with the VM. Data disks and backups that are sealed to "
             "it then open only with a passphrase or a recovery key"},
    };

    client_alert(client, warnings[loss].code, "%s", warnings[loss].text);
}
