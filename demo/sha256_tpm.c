/*
 * A library for LD_PRELOAD that makes swtpm list only its SHA-256 bank, as a chip with one
 * algorithm does. OVMF hashes an image three times with every algorithm that the TPM lists, even
 * for banks that are off, and under emulation that is half of a boot. libtpms 0.9 has no setting
 * for this.
 */
#include <dlfcn.h>
#include <stdint.h>
#include <string.h>

typedef uint32_t tpm_process(uint8_t **response, uint32_t *response_size, uint32_t *capacity,
                             uint8_t *command, uint32_t command_size);
tpm_process TPMLIB_Process;

enum { CODE_OFFSET = 6 };

uint32_t TPMLIB_Process(uint8_t **response, uint32_t *response_size, uint32_t *capacity,
                        uint8_t *command, uint32_t command_size)
{
    /* TPM2_GetCapability(TPM_CAP_PCRS), and a reply with one bank of 24 PCRs. */
    static const uint8_t question[] = {0, 0, 0x01, 0x7a, 0, 0, 0, 5};
    static const uint8_t answer[] = {0x80, 1, 0, 0, 0, 25, 0, 0,    0, 0,    0,    0,   0,
                                     0,    5, 0, 0, 0, 1,  0, 0x0b, 3, 0xff, 0xff, 0xff};
    tpm_process *real = (tpm_process *)dlsym(RTLD_NEXT, "TPMLIB_Process");
    const uint32_t result = real(response, response_size, capacity, command, command_size);

    if (result == 0 && *response_size > sizeof answer &&
        command_size >= CODE_OFFSET + sizeof question &&
        memcmp(command + CODE_OFFSET, question, sizeof question) == 0) {
        memcpy(*response, answer, sizeof answer);
        *response_size = sizeof answer;
    }
    return result;
}
