/* A state file of tccp-ec2 is refused, or each of its instances can be planned for. The same bytes
 * never pass as an account's document, because nobody has signed them. */
#include "cli/ec2/model/history.h"
#include "cli/ec2/model/plan.h"
#include "cli/ec2/model/sealed_records.h"

static bool trusts_nobody(UNUSED const void *argument, UNUSED const struct digest *key_id)
{
    return false;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(ec2_records) Tccp__Ec2Records *records = ec2_records_parse((struct view){data, size});
    Tccp__CardStatus card = TCCP__CARD_STATUS__INIT, *cards[] = {&card};
    Tccp__VmStatus vm = TCCP__VM_STATUS__INIT;
    const Tccp__Ec2Records local = TCCP__EC2_RECORDS__INIT;
    const struct ec2_reader reader = {.local = &local, .trusts = trusts_nobody};
    OWN(ec2_records) Tccp__Ec2Records *other = NULL;
    const Tccp__Ec2Record *record;

    ASSERT(ec2_records_open((struct view){data, size}, &reader, &other, NULL) != STATUS_OK);
    if (records) {
        other = ec2_records_copy(&local);
        ec2_history_import(other, records);
        ec2_history_restore(other, records);
    }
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
