/* What `vm tpm verify` reads. Anybody can sign a CA certificate, so the input is also tried as the
 * chain inside one. Nothing may lead to a perimeter id for which there are no keys. */
#include "lib/crypto/x509_vtpm.h"
#include "lib/perimeter/cluster_trust.h"
#include "lib/protocol/vm/vtpm.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view input = {data, size};
    const struct bundle_expectation expectation = {.now_s = 1700040000};
    OWN(private_key) struct private_key *key = NULL;
    OWN(bytes) struct bytes der = {0};
    struct cluster_trust trust;
    struct refusal refusal;
    struct vtpm_ca ca = {0};
    struct view ek;

    ASSERT(private_key_derive_p256(view_string("the keying material of a vTPM's CA"), &key) ==
           STATUS_OK);
    ca.spki = private_key_spki(key);
    ASSERT(vtpm_ek_check(&ca, input, &ek, &refusal) != STATUS_OK);
    ASSERT(vtpm_ca_check(input, &expectation, &ca, &trust, &refusal) != STATUS_OK);
    if (certificate_make_vtpm_ca(VTPM_CA_PORTABLE, key, &ca.vm, input, 0, 1, &der) == STATUS_OK) {
        ASSERT(vtpm_ca_check(bytes_view(&der), &expectation, &ca, &trust, &refusal) != STATUS_OK);
    }
    return 0;
}
