/* Any form is refused, or yields a listing in which its text stays text. */
#include "cli/ec2/wire/listing.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct ec2_listing_kind kind = {"set", "Id", "Name", "Missing", "color tag-key"};
    static struct ec2_listing listing;
    struct ec2_error error = {.code = ""};
    OWN(writer) struct writer xml = writer_new(SIZE_MAX);
    OWN(ec2_form) struct ec2_form *form = NULL;
    OWN(bytes) struct bytes user_data = {0};

    if (ec2_form_parse((struct view){data, size}, &error, &form) == STATUS_OK) {
        const struct ec2_fields fields = {form, ""};
        const char *text = ec2_text(fields, "Text") ?: "";

        ASSERT(ec2_xml_can_hold(view_string(text)) && strlen(ec2_line(fields, "Line")) < 256);
        ASSERT(ec2_number(fields, "Size", 1, 9, 1) < 10);
        (void)ec2_flag(fields, "DryRun");
        user_data = ec2_base64(fields, "UserData", 100);
        ec2_xml_base64(&xml, "data", bytes_view(&user_data));
        if (ec2_listing_open(&listing, &kind, fields, &xml, &error) == STATUS_OK) {
            if (ec2_item_begin(&listing, "a", text)) {
                ec2_field(&listing, "color", "color", text);
                ec2_field_tag(&listing, text, text);
                ec2_item_end(&listing);
            }
            ASSERT((ec2_listing_close(&listing) == STATUS_OK) == !*error.code);
        }
    }
    if (*error.code) {
        ec2_xml_error(&xml, &error, "1");
    }
    ASSERT(ec2_xml_can_hold((struct view){xml.data, xml.size}));
    ASSERT(!view_contains((struct view){xml.data, xml.size}, "<script"));
    return 0;
}
