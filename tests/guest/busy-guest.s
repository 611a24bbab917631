# A guest that keeps rewriting 3 MiB of memory, for tests and benchmarks of migration. It is a boot sector, so that it
# starts at once even under nested emulation. Each round checks that every page holds the number of the round before,
# and stores the next. It spins for CYCLES after each page, so its rate follows the CPU time that it gets.
        .set    FIRST, 0x400000
        .set    END, 0x700000
        .set    CYCLES, 250000

        .code16
        cli
        lgdt    %cs:gdt_pointer
        mov     %cr0, %eax
        or      $1, %al
        mov     %eax, %cr0
        ljmp    $8, $protected

        .code32
protected:
        mov     $16, %ax
        mov     %ax, %ds
        xor     %ebp, %ebp              # the round
round:  mov     $FIRST, %edi
page:   cmp     %ebp, (%edi)
        je      intact
        movb    $'1', lost
intact: lea     1(%ebp), %eax
        mov     %eax, (%edi)
        rdtsc
        mov     %eax, %esi
spin:   rdtsc
        sub     %esi, %eax
        cmp     $CYCLES, %eax
        jb      spin
        add     $4096, %edi
        cmp     $END, %edi
        jb      page
        inc     %ebp
        mov     $last_digit + 1, %ebx
carry:  dec     %ebx
        cmpb    $'9', (%ebx)
        jb      count
        movb    $'0', (%ebx)
        jmp     carry
count:  incb    (%ebx)
        jmp     round

gdt:    .quad   0, 0x00cf9b000000ffff, 0x00cf93000000ffff
gdt_pointer:
        .word   23
        .long   gdt

        .org    256                     # Tests read this text at address 0x7d00.
        .ascii  "busy: round 100000"
last_digit:
        .ascii  "0, lost writes: "
lost:   .asciz  "0"
        .org    510
        .word   0xaa55
