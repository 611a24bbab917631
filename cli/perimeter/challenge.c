#include "cli/perimeter/challenge.h"

#include "cli/common/output.h"

#include "lib/base/text.h"
#include "lib/crypto/entropy.h"

enum exit_code ete_challenge(struct cli *cli)
{
    static const struct column columns[] = {{"CHALLENGE", "challenge", 0}, {NULL, NULL, 0}};
    OWN(value) struct value *object = value_object();
    uint8_t challenge[ENDORSEMENT_CHALLENGE_SIZE];
    char text[HEX_SIZE(ENDORSEMENT_CHALLENGE_SIZE)];

    entropy_fill(challenge, sizeof challenge);
    hex_encode(VIEW_OF_ARRAY(challenge), text);
    value_set_string(object, "challenge", text);
    return output_object(cli, object, columns);
}

enum exit_code challenge_option(const struct cli *cli, uint8_t buffer[ENDORSEMENT_CHALLENGE_SIZE],
                                struct view *ret_challenge)
{
    const char *text = option_value(cli, "challenge");

    *ret_challenge = (struct view){buffer, text ? ENDORSEMENT_CHALLENGE_SIZE : 0};
    if (text && hex_decode(text, buffer, ENDORSEMENT_CHALLENGE_SIZE) != STATUS_OK) {
        return report_usage(
            cli, "--challenge takes the %d hex digits that `ete challenge` prints, without spaces",
            2 * ENDORSEMENT_CHALLENGE_SIZE);
    }
    return EXIT_DONE;
}
