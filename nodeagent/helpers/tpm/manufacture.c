/* The commands are those of the TPM 2.0 Library, part 3. The keys and indexes are those of the TCG
 * EK Credential Profile. */
#include "nodeagent/helpers/tpm/manufacture.h"

#include "lib/attest/ek_certificate.h"
#include "lib/base/descriptor.h"
#include "lib/protocol/vm/vtpm.h"
#include "nodeagent/helpers/tpm/emulator.h"

#include <string.h>
#include <sys/socket.h>

enum { MESSAGE_SIZE_MAX = 4096, HEADER_SIZE = 10, PASSWORD_SESSION_SIZE = 9 };
enum { TAG_NO_SESSIONS = 0x8001, TAG_SESSIONS = 0x8002 };

enum factory_command {
    NV_DEFINE_SPACE = 0x12a,
    PCR_ALLOCATE = 0x12b,
    CREATE_PRIMARY = 0x131,
    NV_WRITE = 0x137,
    NV_WRITE_LOCK = 0x138,
    DICTIONARY_ATTACK_PARAMETERS = 0x13a,
    SHUTDOWN = 0x145,
};

enum {
    NO_HANDLE = 0,
    INDEX_RSA_CERTIFICATE = 0x01c00002,
    INDEX_ECC_CERTIFICATE = 0x01c0000a,
    HANDLE_PASSWORD = 0x40000009,
    HANDLE_LOCKOUT = 0x4000000a,
    HANDLE_ENDORSEMENT = 0x4000000b,
    HANDLE_PLATFORM = 0x4000000c,
};

/* PLATFORMCREATE, NO_DA, AUTHREAD, OWNERREAD, PPREAD, WRITEDEFINE and PPWRITE. */
enum { CERTIFICATE_ATTRIBUTES = 0x42072001 };

/* A TPM counts a power cut as a wrong password, so swtpm's own limit of 3 would lock a guest out
 * after three forced stops. */
enum { LOCKOUT_TRIES = 32, LOCKOUT_FORGET_S = 600, LOCKOUT_RECOVERY_S = 24 * 3600 };

struct factory {
    int socket;
    struct writer parameters; /* of the next command */
    uint8_t buffer[MESSAGE_SIZE_MAX];
    struct reader response; /* of the last command, behind its header */
};

static void factory_free(struct factory *factory)
{
    fd_close(&factory->socket);
    writer_free(&factory->parameters);
}
DEFINE_OWN_VALUE(factory, factory_free)

/* The hierarchy is authorized with its empty password. Each packet is one whole message. */
static enum status execute(struct factory *factory, enum factory_command code, uint32_t hierarchy,
                           uint32_t index)
{
    OWN(writer) struct writer command = writer_new(MESSAGE_SIZE_MAX);
    OWN(bytes) struct bytes parameters = {0};
    const size_t handles_size =
        (hierarchy ? 2 * sizeof(uint32_t) + PASSWORD_SESSION_SIZE : 0) + (index ? sizeof index : 0);
    ssize_t size;

    TRY(writer_take(&factory->parameters, &parameters));
    factory->parameters = writer_new(MESSAGE_SIZE_MAX);
    writer_u16(&command, hierarchy ? TAG_SESSIONS : TAG_NO_SESSIONS);
    writer_u32(&command, (uint32_t)(HEADER_SIZE + handles_size + parameters.size));
    writer_u32(&command, code);
    if (hierarchy) {
        writer_u32(&command, hierarchy);
        if (index) {
            writer_u32(&command, index);
        }
        writer_u32(&command, PASSWORD_SESSION_SIZE);
        writer_u32(&command, HANDLE_PASSWORD);
        writer_u16(&command, 0); /* nonce */
        writer_u8(&command, 0);  /* attributes */
        writer_u16(&command, 0); /* password */
    }
    writer_view(&command, bytes_view(&parameters));
    TRY(command.status);
    if (!fd_write_all(factory->socket, (struct view){command.data, command.size})) {
        return STATUS_TPM;
    }
    size = TEMP_FAILURE_RETRY(read(factory->socket, factory->buffer, sizeof factory->buffer));
    if (size < HEADER_SIZE) {
        return STATUS_TPM;
    }
    factory->response = reader_of((struct view){factory->buffer, (size_t)size});
    (void)reader_view(&factory->response, HEADER_SIZE - sizeof(uint32_t));
    return reader_u32(&factory->response) == 0 ? STATUS_OK : STATUS_TPM;
}

static enum status ek_create(struct factory *factory, uint16_t type, struct tpm_public *ret_ek)
{
    static const uint8_t no_password_or_data[4];
    OWN(bytes) struct bytes template = {0};

    TRY(ek_template_build(type, &template));
    writer_sized16(&factory->parameters, VIEW_OF_ARRAY(no_password_or_data));
    writer_sized16(&factory->parameters, bytes_view(&template));
    writer_u16(&factory->parameters, 0); /* outsideInfo */
    writer_u32(&factory->parameters, 0); /* creationPCR */
    TRY(execute(factory, CREATE_PRIMARY, HANDLE_ENDORSEMENT, NO_HANDLE));
    (void)reader_u32(&factory->response); /* the key's handle */
    (void)reader_u32(&factory->response); /* the size of the parameters */
    return tpm_public_parse(reader_sized16(&factory->response, MESSAGE_SIZE_MAX), ret_ek);
}

static enum status certificate_store(struct factory *factory, uint32_t index, struct view der)
{
    enum { NV_PUBLIC_SIZE = 14 };
    struct writer *parameters = &factory->parameters;

    writer_u16(parameters, 0); /* password */
    writer_u16(parameters, NV_PUBLIC_SIZE);
    writer_u32(parameters, index);
    writer_u16(parameters, TPM_ALGORITHM_SHA256);
    writer_u32(parameters, CERTIFICATE_ATTRIBUTES);
    writer_u16(parameters, 0); /* policy */
    writer_u16(parameters, (uint16_t)der.size);
    TRY(execute(factory, NV_DEFINE_SPACE, HANDLE_PLATFORM, NO_HANDLE));
    writer_sized16(parameters, der);
    writer_u16(parameters, 0); /* offset */
    TRY(execute(factory, NV_WRITE, HANDLE_PLATFORM, index));
    return execute(factory, NV_WRITE_LOCK, HANDLE_PLATFORM, index);
}

static enum status ek_certify(struct factory *factory, uint16_t type, uint32_t index,
                              const struct digest *vm, struct view secret)
{
    OWN(bytes) struct bytes certificate = {0};
    struct tpm_public ek;

    TRY(ek_create(factory, type, &ek));
    TRY(vtpm_ek_certify(secret, vm, &ek, &certificate));
    return certificate_store(factory, index, bytes_view(&certificate));
}

/* Firmware hashes all that it loads once for each bank. */
static enum status banks_allocate(struct factory *factory)
{
    static const uint16_t banks[] = {TPM_ALGORITHM_SHA1, TPM_ALGORITHM_SHA256, TPM_ALGORITHM_SHA384,
                                     TPM_ALGORITHM_SHA512};
    uint8_t pcrs[3];

    writer_u32(&factory->parameters, ARRAY_SIZE(banks));
    for (size_t i = 0; i < ARRAY_SIZE(banks); i++) {
        memset(pcrs, banks[i] == TPM_ALGORITHM_SHA256 ? 0xff : 0, sizeof pcrs);
        writer_u16(&factory->parameters, banks[i]);
        writer_u8(&factory->parameters, sizeof pcrs);
        writer_view(&factory->parameters, VIEW_OF_ARRAY(pcrs));
    }
    return execute(factory, PCR_ALLOCATE, HANDLE_PLATFORM, NO_HANDLE);
}

enum status manufacture_tpm(const struct digest *vm, struct view secret)
{
    OWN(factory)
    struct factory factory = {.socket = -1, .parameters = writer_new(MESSAGE_SIZE_MAX)};
    OWN(fd) int pidfd = -1;
    enum status status;
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        return STATUS_IO;
    }
    factory.socket = ends[0];
    status = emulator_start(EMULATOR_FOR_COMMANDS, ends[1], secret, &pidfd);
    fd_close(&ends[1]);
    TRY(status);
    TRY(ek_certify(&factory, TPM_ALGORITHM_RSA, INDEX_RSA_CERTIFICATE, vm, secret));
    TRY(ek_certify(&factory, TPM_ALGORITHM_ECC, INDEX_ECC_CERTIFICATE, vm, secret));
    TRY(banks_allocate(&factory));
    writer_u32(&factory.parameters, LOCKOUT_TRIES);
    writer_u32(&factory.parameters, LOCKOUT_FORGET_S);
    writer_u32(&factory.parameters, LOCKOUT_RECOVERY_S);
    TRY(execute(&factory, DICTIONARY_ATTACK_PARAMETERS, HANDLE_LOCKOUT, NO_HANDLE));
    writer_u16(&factory.parameters, 0); /* TPM_SU_CLEAR */
    TRY(execute(&factory, SHUTDOWN, NO_HANDLE, NO_HANDLE));
    fd_close(&factory.socket);
    return emulator_wait(pidfd);
}
