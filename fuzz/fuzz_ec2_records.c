/* A state file of tccp-ec2 is refused, or each of its instances can be planned for. */
#include "cli/ec2/model/plan.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(ec2_records) Tccp__Ec2Records *records = ec2_records_parse((struct view){data, size});
    Tccp__CardStatus card = TCCP__CARD_STATUS__INIT, *cards[] = {&card};
    Tccp__VmStatus vm = TCCP__VM_STATUS__INIT;
    const Tccp__Ec2Record *record;

    vm.state = protobuf_string("running");
    vm.n_cards = 1;
    vm.cards = cards;
    for (size_t cursor = 0;
         records && (record = ec2_record_next(records, EC2_INSTANCE, &cursor));) {
        ASSERT(ec2_record_find(records, EC2_INSTANCE, record->id) == record);
        ASSERT(!(ec2_steps_due(records, record, &vm, 1) & 1U << EC2_STEP_LAUNCH));
    }
    return 0;
}
