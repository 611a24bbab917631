#include "lib/protocol/order/launched.h"

#include "lib/base/message.h"

#include "proto/vm.pb-c.h"

enum status startup_measurement_build(const struct startup_measurement *measurement,
                                      struct bytes *ret_bytes)
{
    Tccp__StartupMeasurement message = TCCP__STARTUP_MEASUREMENT__INIT;

    message.disk = protobuf_data(digest_view(&measurement->disk));
    message.kernel = message_optional_digest(&measurement->kernel);
    message.initrd = message_optional_digest(&measurement->initrd);
    message.configuration = protobuf_data(digest_view(&measurement->configuration));
    return protobuf_pack(&message.base, STARTUP_MEASUREMENT_SIZE_MAX, ret_bytes);
}

enum status launched_make(const struct launched *launched, const struct scope *scope,
                          const struct signer *tk_sign, struct bytes *ret_bytes)
{
    Tccp__Launched message = TCCP__LAUNCHED__INIT;
    OWN(bytes) struct bytes measurement = {0};
    OWN(bytes) struct bytes document = {0};

    TRY(startup_measurement_build(&launched->measurement, &measurement));
    message.order = protobuf_data(digest_view(&launched->order));
    message.vm = protobuf_data(digest_view(&launched->vm));
    message.generation = launched->generation;
    message.registration = launched->registration;
    message.measurement = protobuf_data(bytes_view(&measurement));
    message.proof = protobuf_data(digest_view(&launched->proof));
    TRY(protobuf_pack(&message.base, LAUNCHED_SIZE_MAX, &document));
    return signed_message_make(SIGNED_LAUNCHED, scope, bytes_view(&document), tk_sign, ret_bytes);
}
