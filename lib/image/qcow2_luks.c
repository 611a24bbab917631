/* Apart from qcow2.c: a program that needs no LUKS links none. */
#include "lib/image/qcow2.h"

enum status qcow2_format(uint64_t disk_size, struct view passphrase,
                         const struct luks1_entropy *entropy, struct bytes *ret_head,
                         uint64_t *ret_size)
{
    OWN(bytes) struct bytes luks = {0};

    TRY(luks1_format(passphrase, entropy, &luks));
    return qcow2_lay_out(disk_size, bytes_view(&luks), ret_head, ret_size);
}
