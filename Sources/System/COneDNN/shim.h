#ifndef HEATSWEEP_ONEDNN_SHIM_H
#define HEATSWEEP_ONEDNN_SHIM_H

#include <oneapi/dnnl/dnnl.h>

/* oneDNN parallelises with OpenMP; this limits the calling thread's parallel regions (OpenMP keeps the setting per thread). */
extern void omp_set_num_threads(int count);

/* Describes C = A B for row-major A and B of bfloat16 and C of floats; NULL if the CPU cannot compute it. The calls differ
 * between oneDNN 2 and 3. */
static inline dnnl_primitive_desc_t heatsweep_bfloat16_product(dnnl_engine_t engine, dnnl_dim_t rows, dnnl_dim_t columns,
                                                               dnnl_dim_t inner, int is_b_transposed) {
  dnnl_dims_t sizes[3] = {{rows, inner}, {inner, columns}, {rows, columns}};
  dnnl_data_type_t types[3] = {dnnl_bf16, dnnl_bf16, dnnl_f32};
  dnnl_format_tag_t layouts[3] = {dnnl_ab, is_b_transposed ? dnnl_ba : dnnl_ab, dnnl_ab};
  dnnl_primitive_desc_t product = NULL;
  dnnl_memory_desc_t matrices[3];
#if DNNL_VERSION_MAJOR >= 3
  for (int i = 0; i < 3; i++) dnnl_memory_desc_create_with_tag(&matrices[i], 2, sizes[i], types[i], layouts[i]);
  dnnl_status_t status = dnnl_matmul_primitive_desc_create(&product, engine, matrices[0], matrices[1], NULL, matrices[2], NULL);
  for (int i = 0; i < 3; i++) dnnl_memory_desc_destroy(matrices[i]);
#else
  dnnl_matmul_desc_t operation;
  for (int i = 0; i < 3; i++) dnnl_memory_desc_init_by_tag(&matrices[i], 2, sizes[i], types[i], layouts[i]);
  dnnl_status_t status = dnnl_matmul_desc_init(&operation, &matrices[0], &matrices[1], NULL, &matrices[2]);
  if (status == dnnl_success) status = dnnl_primitive_desc_create(&product, &operation, NULL, engine, NULL);
#endif
  return status == dnnl_success ? product : NULL;
}

/* Whether oneDNN may use instructions for bfloat16. The values of instruction sets are bit masks. */
static inline int heatsweep_has_bfloat16(void) {
  return (dnnl_get_effective_cpu_isa() & dnnl_cpu_isa_avx512_core_bf16) == dnnl_cpu_isa_avx512_core_bf16;
}

#endif
