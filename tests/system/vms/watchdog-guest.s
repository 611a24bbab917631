# The guest of watchdog.bats: a boot sector that arms the watchdog with its default of half an hour, and prints "armed",
# or "none" if it finds no watchdog. When a byte arrives on the console, it shortens the timeout and hangs. It does not
# arm the watchdog again, so it is only reset if the watchdog has stayed armed.
        .code16
        .set    serial, 0x3f8
        .set    device, 0x80000000 + (0x18 << 11)

        .macro  select register         # of the watchdog's PCI configuration
        mov     $device + \register, %eax
        mov     $0xcf8, %dx
        out     %eax, %dx
        mov     $0xcfc, %dx
        .endm
        .macro  unlock                  # for one write to its memory
        movw    $0x80, 12(%ebx)
        movw    $0x86, 12(%ebx)
        .endm

        xor     %ax, %ax
        mov     %ax, %ds
        sti
        cld
        mov     $none, %si
        select  0
        in      %dx, %eax
        cmp     $0x25ab8086, %eax
        jne     print
        select  0x60
        mov     $3, %ax                 # Reset the machine, without an interrupt first.
        out     %ax, %dx
        select  0x68
        mov     $2, %al                 # Start counting.
        out     %al, %dx
        mov     $armed, %si
print:  mov     $serial, %dx
        mov     $6, %cx
        rep outsb
        mov     $serial + 5, %dx
idle:   hlt
        in      %dx, %al
        test    $1, %al
        jz      idle

        cli                             # Real mode cannot reach the device's memory.
        lgdt    gdt
        mov     %cr0, %eax
        or      $1, %al
        mov     %eax, %cr0
        mov     $8, %ax
        mov     %ax, %ds
        select  0x10
        in      %dx, %eax
        mov     %eax, %ebx
        unlock
        movl    $50, (%ebx)             # Each of the two stages takes about 50 ms.
        unlock
        movl    $50, 4(%ebx)
        unlock
        movw    $0x100, 12(%ebx)        # Reload the counter.
hang:   hlt
        jmp     hang

armed:  .ascii  "armed\n"
none:   .ascii  "none \n"
gdt:    .word   15, gdt, 0, 0           # The unused first entry holds the operand of lgdt.
        .quad   0x00cf92000000ffff      # 4 GiB of data
        .org    510
        .word   0xaa55
