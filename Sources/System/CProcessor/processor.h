#ifndef HEATSWEEP_PROCESSOR_H
#define HEATSWEEP_PROCESSOR_H

/* CPU features and compiler intrinsics that Swift does not provide. */

/* Whether this CPU has the instructions that the kernels are compiled for. */
static inline int heatsweep_cpu_has_required_instructions(void) {
#if defined(__x86_64__)
  return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma");
#else
  return 1;
#endif
}

/* Whether this CPU and its operating system support the AVX-512 microkernels (x86-64-v4). */
static inline int heatsweep_cpu_has_avx512(void) {
#if defined(__x86_64__)
  return __builtin_cpu_supports("avx512f") && __builtin_cpu_supports("avx512bw") && __builtin_cpu_supports("avx512cd") &&
         __builtin_cpu_supports("avx512dq") && __builtin_cpu_supports("avx512vl");
#else
  return 0;
#endif
}

/* Whether this CPU has the instruction of `heatsweep_add_pairs_vnni`. */
static inline int heatsweep_cpu_has_vnni(void) {
#if defined(__x86_64__)
  return __builtin_cpu_supports("avx512vnni");
#else
  return 0;
#endif
}

/* Makes this thread use zero instead of subnormal numbers (smaller than 1.2e-38), and returns the previous mode for `heatsweep_set_float_mode`. x86
   takes about a hundred cycles for an operation with a subnormal number. */
static inline unsigned heatsweep_flush_subnormals(void) {
#if defined(__x86_64__)
  unsigned mode = __builtin_ia32_stmxcsr();
  __builtin_ia32_ldmxcsr(mode | 0x8040);
  return mode;
#else
  return 0;
#endif
}

static inline void heatsweep_set_float_mode(unsigned mode) {
#if defined(__x86_64__)
  __builtin_ia32_ldmxcsr(mode);
#endif
}

/* Prefetches the cache line at an address, which need not be valid. */
static inline void heatsweep_prefetch(const void *address) { __builtin_prefetch(address); }

/* Prefetches a cache line that is needed much later, so that it need not be in the first-level cache. */
static inline void heatsweep_prefetch_far(const void *address) { __builtin_prefetch(address, 0, 2); }

/* Prefetches a cache line that will be written. */
static inline void heatsweep_prefetch_for_writing(const void *address) { __builtin_prefetch(address, 1); }

/* Returns the address, but hides from the compiler how it was computed. */
static inline __attribute__((always_inline)) const float *heatsweep_opaque_pointer(const float *address) {
  __asm__("" : "+r"(address));
  return address;
}

/* Prevents the compiler from moving loads across this call. */
static inline __attribute__((always_inline)) void heatsweep_keep_order(void) { __asm__ volatile("" : : : "memory"); }

typedef float heatsweep_float8 __attribute__((ext_vector_type(8)));

/* The square root of each element. Swift's own checks each element for negative numbers. */
static inline __attribute__((always_inline)) heatsweep_float8 heatsweep_square_roots(heatsweep_float8 x) {
  return __builtin_elementwise_sqrt(x);
}

/* The sum and the maximum of the elements. Swift's own take one element after the other. */
static inline __attribute__((always_inline)) float heatsweep_lane_sum(heatsweep_float8 x) {
  const __auto_type pairs = (x.lo + x.hi).lo + (x.lo + x.hi).hi;
  return pairs.x + pairs.y;
}

typedef int heatsweep_int8 __attribute__((ext_vector_type(8)));

/* The elements must not be negative, so that their bits have the same order. */
static inline __attribute__((always_inline)) float heatsweep_lane_maximum(heatsweep_float8 x) {
  return __builtin_bit_cast(float, __builtin_reduce_max((heatsweep_int8)x));
}

static inline __attribute__((always_inline)) heatsweep_float8 heatsweep_floats8(heatsweep_int8 x) {
  return __builtin_convertvector(x, heatsweep_float8);
}

/* The sum of the products of the low and of the high halves of each element. This instruction and the next ones are written out, since LLVM would
   reorder them, and run out of registers. */
static inline __attribute__((always_inline)) heatsweep_int8 heatsweep_pairs8(heatsweep_int8 a, heatsweep_int8 b) {
#if defined(__AVX2__)
  heatsweep_int8 products;
  __asm__ volatile("vpmaddwd %2, %1, %0" : "=x"(products) : "x"(a), "x"(b));
  return products;
#else
  return (a << 16 >> 16) * (b << 16 >> 16) + (a >> 16) * (b >> 16);
#endif
}

static inline __attribute__((always_inline)) heatsweep_int8 heatsweep_add8(heatsweep_int8 sum, heatsweep_int8 a) {
#if defined(__AVX2__)
  __asm__ volatile("vpaddd %1, %0, %0" : "+x"(sum) : "x"(a));
  return sum;
#else
  return sum + a;
#endif
}

#if defined(__AVX512F__)
typedef float heatsweep_float16 __attribute__((ext_vector_type(16)));
typedef int heatsweep_int16 __attribute__((ext_vector_type(16)));

static inline __attribute__((always_inline)) heatsweep_float16 heatsweep_floats16(heatsweep_int16 x) {
  return __builtin_convertvector(x, heatsweep_float16);
}

/* sum + the products of the low and of the high halves of each element. */
static inline __attribute__((always_inline)) heatsweep_int16 heatsweep_add_pairs16(heatsweep_int16 sum, heatsweep_int16 a, heatsweep_int16 b) {
  heatsweep_int16 products;
  __asm__("vpmaddwd %3, %2, %1\n\tvpaddd %1, %0, %0" : "+v"(sum), "=&v"(products) : "v"(a), "v"(b));
  return sum;
}

static inline __attribute__((always_inline)) heatsweep_int16 heatsweep_add_pairs_vnni(heatsweep_int16 sum, heatsweep_int16 a, heatsweep_int16 b) {
  __asm__("vpdpwssd %2, %1, %0" : "+v"(sum) : "v"(a), "v"(b));
  return sum;
}

/* Swift's own arithmetic on 16 floats is one operation per lane, which LLVM does not always combine into one instruction: it splits some registers
   into parts. */

/* sum + a b, rounded once. */
static inline __attribute__((always_inline)) heatsweep_float16 heatsweep_add_product(
    heatsweep_float16 sum, heatsweep_float16 a, heatsweep_float16 b) {
  return __builtin_elementwise_fma(a, b, sum);
}

static inline __attribute__((always_inline)) heatsweep_float16 heatsweep_sum(heatsweep_float16 a, heatsweep_float16 b) { return a + b; }
static inline __attribute__((always_inline)) heatsweep_float16 heatsweep_difference(heatsweep_float16 a, heatsweep_float16 b) { return a - b; }
static inline __attribute__((always_inline)) heatsweep_float16 heatsweep_product(heatsweep_float16 a, heatsweep_float16 b) { return a * b; }
static inline __attribute__((always_inline)) heatsweep_float16 heatsweep_quotient(heatsweep_float16 a, heatsweep_float16 b) { return a / b; }
#endif

#endif
