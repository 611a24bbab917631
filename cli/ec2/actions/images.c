#include "cli/ec2/actions/images.h"

#include "cli/ec2/service/images.h"

enum { OWNER_COUNT_LIMIT = 16 };

static bool is_among_owners(struct ec2_call *call)
{
    const size_t count = ec2_count(call->in, "Owner", OWNER_COUNT_LIMIT);
    bool is_among = count == 0;

    for (size_t i = 0; i < count; i++) {
        is_among |= ec2_words_have("self " EC2_ACCOUNT, ec2_text_at(call->in, "Owner", i));
    }
    return is_among;
}

static void image_write(struct ec2_listing *listing, const struct ec2_image *image)
{
    ec2_field(listing, "imageId", "image-id", image->id.text);
    ec2_field(listing, "name", "name", image->name);
    ec2_field(listing, "imageState", "state", "available");
    ec2_field(listing, "imageOwnerId", "owner-id", EC2_ACCOUNT);
    ec2_field(listing, "isPublic", "is-public", "false");
    ec2_field(listing, "architecture", "architecture", "x86_64");
    ec2_field(listing, "imageType", "image-type", "machine");
    ec2_field(listing, "virtualizationType", "virtualization-type", "hvm");
    ec2_field(listing, "rootDeviceType", "root-device-type", "ebs");
    ec2_field(listing, "rootDeviceName", "root-device-name", EC2_ROOT_DEVICE);
    ec2_xml_time(listing->xml, "creationDate", image->sealed_at_s);
    writer_format(listing->xml,
                  "<blockDeviceMapping><item><deviceName>" EC2_ROOT_DEVICE "</deviceName><ebs>");
    ec2_xml_number(listing->xml, "volumeSize", (int64_t)ec2_gib_of(image->disk_size));
    ec2_xml_text(listing->xml, "volumeType", EC2_DEFAULT_VOLUME_TYPE);
    ec2_xml_flag(listing->xml, "encrypted", true);
    ec2_xml_flag(listing->xml, "deleteOnTermination", true);
    writer_format(listing->xml, "</ebs></item></blockDeviceMapping>");
}

enum status ec2_describe_images(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {"imagesSet", "ImageId", NULL,
                                                 "InvalidAMIID.NotFound",
                                                 "architecture image-id image-type is-public name "
                                                 "owner-id root-device-name root-device-type "
                                                 "state virtualization-type"};
    const bool is_wanted = is_among_owners(call);
    struct ec2_images images;

    /* No image is deprecated or disabled. */
    (void)ec2_flag(call->in, "IncludeDeprecated");
    (void)ec2_flag(call->in, "IncludeDisabled");
    TRY(ec2_call_list(call, &kind));
    TRY(ec2_cloud_check(&call->cloud, ec2_images_list(ec2_cloud_cli(&call->cloud),
                                                      call->site->image_directory, &images)));
    for (size_t i = 0; is_wanted && i < images.count; i++) {
        if (ec2_item_begin(&call->listing, images.items[i].id.text, NULL)) {
            image_write(&call->listing, &images.items[i]);
            ec2_item_end(&call->listing);
        }
    }
    return ec2_listing_close(&call->listing);
}
