/*
 * Checks that no device can reach all of the memory. The operator can turn the IOMMU off in the
 * firmware's setup, which most firmware does not measure into a PCR that a policy judges.
 */
#ifndef TCCP_APPLIANCE_IOMMU_H
#define TCCP_APPLIANCE_IOMMU_H

#define PCI_DEVICES_DIRECTORY "/sys/bus/pci/devices"

/* Writes a sentence of up to INIT_SENTENCE_SIZE characters, which is empty if all is well. */
void iommu_check(const char *devices_directory, char *ret_fault);

#endif
