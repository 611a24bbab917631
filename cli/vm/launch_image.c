#include "cli/vm/launch_image.h"

#include "cli/common/settings.h"
#include "cli/image/image_platform.h"

#include "lib/client/base/files.h"
#include "lib/client/launch/launch.h"

#define MEMORY_SIZE_DEFAULT (UINT64_C(1) << 30)

void launch_image_free(struct launch_image *image)
{
    launch_source_free(&image->source);
    disk_source_free(&image->disk);
}

static enum exit_code sealed_open(const struct cli *cli, const char *directory,
                                  struct launch_image *image)
{
    static const struct option_spec options[] = {LAUNCH_IMAGE_OPTIONS};

    if (!file_exists(directory)) {
        return report(cli, EXIT_NOT_FOUND,
                      phrase_of("name one of %s; or a disk file, a URL, or a directory from "
                                "`tccpctl image seal`",
                                published_images_show().text)
                          .text,
                      "there is no image %s", directory);
    }
    for (size_t i = 0; i < ARRAY_SIZE(options); i++) {
        if (option_is_set(cli, options[i].name)) {
            return report_usage(cli, "--%s does not apply to %s, which is sealed already",
                                options[i].name, directory);
        }
    }
    image->source.key_file = option_value(cli, "key-file");
    return launch_source_open(&cli->client, directory, &image->source);
}

/* The publisher may have replaced the image since, so the record leads to the right one. */
static enum exit_code recorded_open(const struct cli *cli, struct launch_image *image)
{
    const char *name = option_value(cli, "name");
    char record[PATH_MAX], directory[PATH_MAX];

    if (!image_library_find_launch(&cli->client, &image->seal.perimeter_id, image->seal.signer,
                                   name, record)) {
        return report(cli, EXIT_NOT_FOUND, "leave out --again",
                      "this machine has no record of a launch of %s", name);
    }
    path_beside(record, ".", sizeof directory, directory);
    return launch_source_open(&cli->client, directory, &image->source);
}

enum exit_code launch_image_open(const struct cli *cli, struct launch_image *image)
{
    const struct disk_source_request request = {
        .word = argument_at(cli, 0),
        .checksum = option_value(cli, "checksum"),
        .mirror = setting_image_mirror(cli),
        .ca_path = environment_value("SSL_CERT_FILE"),
    };

    if (!disk_source_is_named(request.word)) {
        return sealed_open(cli, request.word, image);
    }
    if (option_is_set(cli, "key-file") || option_is_set(cli, "signed-by")) {
        return report_usage(cli, "--key-file and --signed-by are for a sealed image's directory");
    }
    if (!option_is_set(cli, "name")) {
        return report_usage(cli, "--name is needed");
    }
    image->seal = (struct seal_request){
        .format = option_value(cli, "format"),
        .firmware_is_fixed = option_is_set(cli, "firmware"),
        .shape = {.vcpu_count = 1, .memory_size = MEMORY_SIZE_DEFAULT},
    };
    CLI_TRY(platform_options_read(cli, &image->seal.shape.platform));
    CLI_TRY(disk_source_open(&cli->client, &request, &image->disk));
    CLI_TRY(setting_perimeter_id(cli, &image->seal.perimeter_id));
    CLI_TRY(cli_identity_key(cli, &image->seal.signer));
    if (option_is_set(cli, "again")) {
        return recorded_open(cli, image);
    }
    image->source.is_pending = true;
    return EXIT_DONE;
}

static enum exit_code library_get(const struct cli *cli, struct launch_image *image,
                                  char ret_directory[PATH_MAX])
{
    OWN(interruptions) const struct interruptions held = interruptions_hold(cli);
    const struct exposure_consent consent = {option_is_set(cli, "allow-ordinary-hosts"),
                                             option_is_set(cli, "no-share")};

    return image_library_get(&cli->client, &image->disk, image->seal, consent, ret_directory);
}

enum exit_code launch_image_seal(const struct cli *cli, struct client_session *session,
                                 struct launch_image *image, struct vm_launch_request *request)
{
    OWN(launch_job)
    struct launch_job trial = {
        .client = &cli->client, .source = &image->source, .request = request};
    char directory[PATH_MAX];

    CLI_TRY(launch_foresee(session, &trial));
    image->seal.protection = image_protection_of_spec(&trial.spec);
    CLI_TRY(library_get(cli, image, directory));
    session_begin_anew(session);
    image->source.is_pending = false;
    CLI_TRY(launch_source_open(&cli->client, directory, &image->source));
    request->spec.kernel_profile = image->source.spec.kernel_profile;
    return EXIT_DONE;
}
