/* A guest's DHCP request, in hex. */
#ifndef TCCP_TESTS_SUPPORT_DHCP_FRAMES_H
#define TCCP_TESTS_SUPPORT_DHCP_FRAMES_H

#define ZEROS_16 "00000000000000000000000000000000"
#define ZEROS_64 ZEROS_16 ZEROS_16 ZEROS_16 ZEROS_16

/* `options` has at most 16 bytes; what lies behind those is Ethernet's padding. */
#define DHCP_AFTER_MACS(mac, options)                                                              \
    "0800"                                                                                         \
    "4500011c000000004011000000000000ffffffff"                                                     \
    "0044004301080000"                                                                             \
    "010106001234567800000000" ZEROS_16 mac "00000000000000000000" ZEROS_64 ZEROS_64 ZEROS_64      \
    "63825363" options ZEROS_16

#endif
