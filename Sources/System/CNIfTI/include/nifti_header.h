// The part of libnifti that heatsweep uses. The library's own header needs an include path, which every Swift module
// that depends on this one would need, too.
#ifndef HEATSWEEP_NIFTI_HEADER_H
#define HEATSWEEP_NIFTI_HEADER_H

#include <nifti/nifti1.h>

// Reverses the byte order of all fields.
void heatsweep_nifti_swap(nifti_1_header *header);

// Writes the first three rows of the header's `qform` into `rows`, 3 x 4 numbers, for voxels with these three positive
// distances.
void heatsweep_nifti_qform(const nifti_1_header *header, const double *distances, double *rows);

#endif
