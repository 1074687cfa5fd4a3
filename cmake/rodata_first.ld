/* Moves the constants away from the unwind tables, which follow them by default. Only a debugger
 * reads these tables. Alone in their segment, they are not mapped as neighbours of a used page. */
SECTIONS {
    .rodata : { *(.rodata .rodata.*) }
}
INSERT AFTER .rela.plt;
