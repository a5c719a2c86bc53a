#ifndef HEATSWEEP_IMAGE_FORMATS_H
#define HEATSWEEP_IMAGE_FORMATS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/*
 * Reads image files by libpng, libjpeg, libtiff and libwebp. This is a target of its own, since libpng and libjpeg report
 * errors by longjmp, which must not cross Swift's frames. All functions can be called from several threads. The program
 * `heatsweep-dicom` decodes DICOM files to the same type.
 */

#ifdef __cplusplus
extern "C" {
#endif

typedef enum {
  HEATSWEEP_UINT8,
  HEATSWEEP_UINT16,
  /* Measurements, for which the file's type defines no white. */
  HEATSWEEP_FLOAT,
} heatsweep_sample_type;

/* How to decode an image. */
typedef struct {
  /* Larger images are rejected before memory is allocated. */
  size_t max_samples;
  /* The image may be reduced to 1/2, 1/4 or 1/8 if it still has this size when it is displayed; 0 x 0: not reduced. */
  uint32_t min_width;
  uint32_t min_height;
  /* Reduces JPEG files of any size in the decoder, which is fast, but gives other pixels than any other format. */
  bool scales_jpeg;
  /* For masks: keeps gray values and palette indices as stored. Otherwise, palettes become RGB, and gray values of less
   * than 8 bits are scaled. */
  bool keeps_indices;
  /* TIFF: the header states channels, so that a palette only tints one, and a second sample is one. */
  bool has_channels;
} heatsweep_options;

/* A decoded image. */
typedef struct {
  void *samples; /* frames x height x width x channels, row by row; to be released by free() */
  uint32_t frames; /* more than 1 for a volume */
  uint32_t width;
  uint32_t height;
  /* The size in the file; larger than `width` x `height` if the image was reduced. */
  uint32_t full_width;
  uint32_t full_height;
  uint8_t halvings; /* how often the sides are halved while rows are added */
  uint8_t channels; /* 1 gray, 2 gray and alpha, 3 RGB, 4 RGB and alpha; alpha is not premultiplied */
  uint8_t ignored_channels; /* further channels in the file, which are neither colors nor alpha */
  heatsweep_sample_type type;
  /* How rows and columns are oriented for display, 1 to 8, as EXIF and TIFF define it; 0 if the file does not state it. */
  uint8_t orientation;
  /* The sum of the quantization table for brightness, which is larger for stronger compression; 0 for formats other than JPEG. */
  uint32_t quantization;
  /* PNG: red, green and blue of each index, blended with black; without a palette, the count is 0. */
  uint16_t palette_count;
  uint8_t palette[3 * 256];
  /* What the file states of its origin; empty if it states nothing. Identifiers are those of DICOM, and dates begin with the year. */
  char patient[72];
  char device[72];
  char date[12];
  char message[160]; /* the error if a function returned 0 */
  uint8_t is_unsupported; /* 1 if the error is a limit of the decoder, and no damage of the file */
} heatsweep_image;

/*
 * Each function decodes a file in memory to an image whose members are 0, except that `frames` is 1. Returns 1, or 0
 * with a message; `samples` is NULL then.
 */
int heatsweep_png_read(const uint8_t *bytes, size_t count, heatsweep_options options, heatsweep_image *image);
int heatsweep_jpeg_read(const uint8_t *bytes, size_t count, heatsweep_options options, heatsweep_image *image);
int heatsweep_tiff_read(const uint8_t *bytes, size_t count, heatsweep_options options, heatsweep_image *image);
int heatsweep_webp_read(const uint8_t *bytes, size_t count, heatsweep_options options, heatsweep_image *image);

/*
 * Returns the description of a TIFF file, to be released by free(); NULL if it has none, or its list of pages is
 * damaged. With one, it sets the number of frames, and the samples per pixel of the first page.
 */
char *heatsweep_tiff_describe(const uint8_t *bytes, size_t count, uint32_t *frames, uint16_t *samples);

/* A PNG file in memory. */
typedef struct {
  uint8_t *bytes; /* to be released by free(); NULL on failure */
  size_t count;
  char message[64]; /* the error if `bytes` is NULL */
} heatsweep_png_file;

/* Encodes 8-bit samples, height x width x channels (1 for gray or 3 for RGB), row by row. */
heatsweep_png_file heatsweep_png_write(const uint8_t *samples, uint32_t width, uint32_t height, uint8_t channels);

/* Encodes the same samples with a quality of 1 to 100. Returns the size of `*file`, which the caller frees, or 0 and NULL. */
size_t heatsweep_jpeg_write(const uint8_t *samples, uint32_t width, uint32_t height, uint8_t channels, int quality, uint8_t **file);

/* Reads the orientation, the device and the date from a block of EXIF metadata. */
void heatsweep_exif_read(const uint8_t *bytes, size_t count, heatsweep_image *image);

/*
 * Between these calls, freed memory of up to 64 MB is kept for the next images. By default, the C library returns large arrays to the system at once;
 * getting them back takes a third of the time to read photographs.
 */
void heatsweep_keep_freed_memory(void);
void heatsweep_release_freed_memory(void);

/* The following functions are for decoders. */

/* Stores an error's text, releases the samples, and returns 0. */
int heatsweep_image_fail(heatsweep_image *image, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Like `heatsweep_image_fail`, for an intact file that the decoder does not support. */
int heatsweep_image_unsupported(heatsweep_image *image, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Returns 0 with a message if an image of this size has no samples, or too many. The number of channels must be set. */
int heatsweep_image_check(heatsweep_image *image, uint32_t width, uint32_t height, size_t max_samples);

/* Allocates the samples for the image's size, channels and type. Returns 0 with a message if there are too many, or no memory. */
int heatsweep_image_allocate(heatsweep_image *image, size_t max_samples);

/* The size of the samples in bytes. The image must have been allocated. */
size_t heatsweep_image_size(const heatsweep_image *image);

/* How often the options allow to halve the sides of an image, at most 3 times. */
uint8_t heatsweep_image_halvings(const heatsweep_image *image, const heatsweep_options *options);

/*
 * Sets the size of an image and, if it is large, `halvings`, since all of its samples may not fit into memory. After
 * the image is allocated, its rows must be added in order. If it is reduced, each pixel is the mean of a box or, for
 * masks, the pixel at its center.
 */
void heatsweep_image_reduce(heatsweep_image *image, const heatsweep_options *options);
void heatsweep_image_add_row(
    heatsweep_image *image, const heatsweep_options *options, uint32_t row, const void *samples);

#ifdef __cplusplus
}
#endif

#endif
