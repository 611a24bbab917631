/* The names of the system calls of Linux on x86-64, whose numbers never change. */
#ifndef TCCP_SCAN_SYSCALL_NAME_H
#define TCCP_SCAN_SYSCALL_NAME_H

struct syscall_name {
    char text[32];
};
/* "getdents64"; "number 999" for one that this version does not know. */
struct syscall_name syscall_name(unsigned number);
/* UINT_MAX for a name that this version does not know. */
unsigned syscall_number(const char *name);

#endif
