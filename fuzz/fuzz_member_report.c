/* What a member says about itself: what is taken can be said again. */
#include "tcd/members/peers.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct peer_report report, again;
    OWN(bytes) struct bytes bytes = {0};

    if (peer_report_parse((struct view){data, size}, &report) == STATUS_OK) {
        ASSERT(report.raft_id != 0 && report.command_level >= 1);
        ASSERT(peer_report_pack(&report, &bytes) == STATUS_OK);
        ASSERT(peer_report_parse(bytes_view(&bytes), &again) == STATUS_OK);
        ASSERT(again.raft_id == report.raft_id && again.wall_s == report.wall_s &&
               strcmp(again.version, report.version) == 0);
    }
    return 0;
}
