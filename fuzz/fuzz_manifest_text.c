/* The text form of manifests: what compiles, prints and compiles to the same bytes again. The
 * same input is also read as the identity of a host. */
#include "lib/perimeter/manifest_edit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(bytes) struct bytes bytes = {0}, text = {0}, again = {0};
    OWN(manifest) struct manifest *manifest = NULL;
    OWN(bytes) struct bytes plain = {0};
    struct manifest_identity identity;
    struct text_error error;

    if (plain_text_decode((struct view){data, size}, &plain, &error) == STATUS_OK &&
        manifest_identity_parse(bytes_view(&plain), &identity, &error) == STATUS_OK) {
        ASSERT(identity.ek_name.size > 0);
    }
    if (manifest_text_compile((struct view){data, size}, &bytes, &error) != STATUS_OK) {
        return 0;
    }
    ASSERT(manifest_parse(bytes_view(&bytes), &manifest, NULL) == STATUS_OK);
    ASSERT(manifest_print(manifest, &text) == STATUS_OK);
    ASSERT(manifest_text_compile(bytes_view(&text), &again, &error) == STATUS_OK);
    ASSERT(view_equal(bytes_view(&again), bytes_view(&bytes)));
    return 0;
}
