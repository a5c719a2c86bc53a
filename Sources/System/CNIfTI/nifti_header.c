#include "nifti_header.h"

#include <nifti2_io.h>
#include <string.h>

void heatsweep_nifti_swap(nifti_1_header *header) { nifti_swap_as_nifti1(header); }

void heatsweep_nifti_qform(const nifti_1_header *header, const double *distances, double *rows) {
  // A negative `pixdim[0]` reverses the third axis.
  nifti_dmat44 matrix = nifti_quatern_to_dmat44(
      header->quatern_b, header->quatern_c, header->quatern_d, header->qoffset_x, header->qoffset_y, header->qoffset_z,
      distances[0], distances[1], distances[2], header->pixdim[0]);
  memcpy(rows, matrix.m, 3 * sizeof matrix.m[0]);
}
