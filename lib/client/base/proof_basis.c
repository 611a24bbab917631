#include "lib/client/base/proof_basis.h"

#include "lib/perimeter/strict_mode.h"

#include <string.h>

void proof_basis_free(struct proof_basis *basis)
{
    public_key_free(TAKE(basis->tc_sign));
}

enum status proof_basis_make(const struct bundle *bundle, struct view closed_members,
                             struct view strict, struct proof_basis *ret_basis)
{
    struct proof_basis basis = {.scope = bundle_scope(bundle)};

    TRY(public_key_parse(perimeter_key_view(&bundle->endorsement.tc_sign), &basis.tc_sign));
    basis.is_closed = closed_members_check(closed_members, bundle, NULL) == STATUS_OK;
    basis.is_strict = basis.is_closed && strict_mode_require(strict, bundle, NULL) == STATUS_OK;
    *ret_basis = basis;
    return STATUS_OK;
}

enum status proof_basis_check(const struct proof_basis *basis, const struct launch_record *record,
                              struct view key, struct view proof,
                              struct launch_verdict *ret_verdict, struct refusal *ret_refusal)
{
    struct launch_report *report = &ret_verdict->report;
    struct launch_proof_expectation expectation = {
        .scope = basis->scope,
        .tc_sign = basis->tc_sign,
        .key = key,
        .cust_sign = bytes_view(&record->cust_sign),
        .image_manifest = bytes_view(&record->image_manifest),
        .generation_seen = record->generation,
        .rescue_image = record->rescue_image,
    };

    memcpy(expectation.nonce, record->nonce, sizeof expectation.nonce);
    TRY(launch_proof_check(proof, &expectation, ret_verdict, ret_refusal));
    ret_verdict->has_share = launch_record_has_share(record);
    /* Root on an ordinary member can sign any report, so the key holders have to vouch for it. */
    if (report->development || !basis->is_closed) {
        report->closed_hosts = false;
        report->rollback_excluded = false;
    }
    if (!report->closed_hosts || !basis->is_strict) {
        report->strict = false;
    }
    return STATUS_OK;
}
