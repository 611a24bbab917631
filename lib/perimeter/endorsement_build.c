/* Only key holders and tests make an endorsement, so this is apart from the code that checks one.
 */
#include "lib/perimeter/endorsement.h"

#include "lib/base/protobuf.h"

enum status endorsement_build(const struct endorsement *endorsement, struct bytes *ret_document)
{
    Tccp__ClusterEndorsement message = TCCP__CLUSTER_ENDORSEMENT__INIT;
    OWN(bytes) struct bytes bytes = {0};
    struct endorsement again;

    message.format = ENDORSEMENT_FORMAT;
    message.perimeter_id = protobuf_data(digest_view(&endorsement->perimeter_id));
    message.epoch = endorsement->epoch;
    message.tc_sign = protobuf_data(perimeter_key_view(&endorsement->tc_sign));
    message.tc_kem = protobuf_data(VIEW_OF_ARRAY(endorsement->tc_kem));
    message.not_before_s = endorsement->not_before_s;
    message.not_after_s = endorsement->not_after_s;
    TRY(protobuf_pack(&message.base, ENDORSEMENT_SIZE_MAX, &bytes));
    if (endorsement_parse(bytes_view(&bytes), &again, NULL) != STATUS_OK) {
        return STATUS_MALFORMED;
    }
    *ret_document = TAKE(bytes);
    return STATUS_OK;
}
