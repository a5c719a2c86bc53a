#ifndef HEATSWEEP_TORCH_CALLS_H
#define HEATSWEEP_TORCH_CALLS_H

/* What PyTorch's C interface lacks, and only C++ can do. Needs none of PyTorch's headers. */

#ifdef __cplusplus
extern "C" {
#endif

/* Keeps the errors that PyTorch before 2.13 only writes to `std::cerr`. Its warnings are still written. */
void heatsweep_torch_capture_errors(void);

/* Returns and forgets the last error of this thread that was kept, or NULL. The text is valid until the next error. */
const char *heatsweep_torch_take_error(void);

/* Calls `at::Tensor function(const at::Tensor &, const at::Tensor &, const at::Scalar &)` with two handles and 0, since
   no `Scalar` passes `torch_call_dispatcher`. Returns the handle of the result, or keeps the error and returns NULL. */
void *heatsweep_torch_call_with_zero(void *function, const void *first, const void *second);

#ifdef __cplusplus
}
#endif

#endif
