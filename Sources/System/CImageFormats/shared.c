#include "image_formats.h"

#include <libexif/exif-data.h>
#include <malloc.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int heatsweep_image_fail(heatsweep_image *image, const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(image->message, sizeof image->message, format, arguments);
  va_end(arguments);
  free(image->samples);
  image->samples = NULL;
  return 0;
}

int heatsweep_image_unsupported(heatsweep_image *image, const char *format, ...) {
  char message[sizeof image->message];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(message, sizeof message, format, arguments);
  va_end(arguments);
  image->is_unsupported = 1;
  return heatsweep_image_fail(image, "%s", message);
}

static size_t sample_size(const heatsweep_image *image) {
  return image->type == HEATSWEEP_FLOAT ? 4 : image->type == HEATSWEEP_UINT16 ? 2 : 1;
}

size_t heatsweep_image_size(const heatsweep_image *image) {
  return (size_t)image->frames * image->width * image->height * image->channels * sample_size(image);
}

int heatsweep_image_check(heatsweep_image *image, uint32_t width, uint32_t height, size_t max_samples) {
  if (width == 0 || height == 0) return heatsweep_image_fail(image, "the image is empty");
  /* Divides, since the product of sizes in a damaged file can overflow. */
  if (height <= max_samples / image->frames / image->channels / width) return 1;
  const char *frames = image->frames > 1 ? " in each of several frames" : "";
  return heatsweep_image_unsupported(
      image, "expected at most %zu samples, found %u x %u x %u%s", max_samples, height, width, image->channels, frames);
}

int heatsweep_image_allocate(heatsweep_image *image, size_t max_samples) {
  if (!heatsweep_image_check(image, image->width, image->height, max_samples)) return 0;
  /* Means need floating-point numbers. */
  size_t size = image->halvings > 0 ? sizeof(float) : sample_size(image);
  image->samples = calloc(heatsweep_image_size(image) / sample_size(image), size);
  return image->samples != NULL ? 1 : heatsweep_image_fail(image, "not enough memory");
}

uint8_t heatsweep_image_halvings(const heatsweep_image *image, const heatsweep_options *options) {
  if (options->min_width == 0 || options->min_height == 0) return 0;
  /* From 5, rows are displayed as columns. */
  uint32_t min_columns = image->orientation >= 5 ? options->min_height : options->min_width;
  uint32_t min_rows = image->orientation >= 5 ? options->min_width : options->min_height;
  uint8_t halvings = 0;
  while (halvings < 3 && image->full_width >> (halvings + 1) >= min_columns &&
         image->full_height >> (halvings + 1) >= min_rows) {
    halvings++;
  }
  return halvings;
}

void heatsweep_image_reduce(heatsweep_image *image, const heatsweep_options *options) {
  /* Smaller images are decoded exactly. */
  const uint32_t max_side = 8192;
  if (image->full_width > max_side || image->full_height > max_side) {
    image->halvings = heatsweep_image_halvings(image, options);
  }
  /* Rounded up. An empty image stays empty. */
  image->width = ((image->full_width - 1) >> image->halvings) + 1;
  image->height = ((image->full_height - 1) >> image->halvings) + 1;
}

/* How much a row or column contributes to that of the reduced image. */
static float weight(uint32_t position, uint32_t full_size, uint8_t halvings, bool is_mask) {
  uint32_t side = 1u << halvings, start = position >> halvings << halvings;
  /* The last box can be smaller. */
  uint32_t count = full_size - start < side ? full_size - start : side;
  return is_mask ? position == start + count / 2 : 1 / (float)count;
}

/* Rounds means to samples of the image's type, in the same memory. */
static void round_means(heatsweep_image *image) {
  const float *means = image->samples;
  size_t count = heatsweep_image_size(image) / sample_size(image);
  image->halvings = 0;
  for (size_t index = 0; index < count && image->type != HEATSWEEP_FLOAT; index++) {
    /* Samples are smaller than means, so that only means that have been read are overwritten. */
    uint16_t rounded = (uint16_t)(means[index] + 0.5f);
    if (image->type == HEATSWEEP_UINT8) {
      ((uint8_t *)image->samples)[index] = (uint8_t)rounded;
    } else {
      memcpy((uint8_t *)image->samples + 2 * index, &rounded, sizeof rounded);
    }
  }
}

void heatsweep_image_add_row(
    heatsweep_image *image, const heatsweep_options *options, uint32_t row, const void *samples) {
  if (image->halvings == 0) {
    size_t size = (size_t)image->width * image->channels * sample_size(image);
    memcpy((uint8_t *)image->samples + row * size, samples, size);
    return;
  }
  float *means = (float *)image->samples + (size_t)(row >> image->halvings) * image->width * image->channels;
  float row_weight = weight(row, image->full_height, image->halvings, options->keeps_indices);
  for (uint32_t column = 0; column < image->full_width; column++) {
    float *mean = means + (size_t)(column >> image->halvings) * image->channels;
    float pixel_weight = row_weight * weight(column, image->full_width, image->halvings, options->keeps_indices);
    for (uint8_t channel = 0; channel < image->channels; channel++) {
      size_t index = (size_t)column * image->channels + channel;
      float sample = image->type == HEATSWEEP_UINT8    ? ((const uint8_t *)samples)[index]
                     : image->type == HEATSWEEP_UINT16 ? ((const uint16_t *)samples)[index]
                                                       : ((const float *)samples)[index];
      mean[channel] += pixel_weight * sample;
    }
  }
  if (row + 1 == image->full_height) round_means(image);
}

void heatsweep_keep_freed_memory(void) {
  mallopt(M_MMAP_THRESHOLD, 64 << 20);
  mallopt(M_TRIM_THRESHOLD, 256 << 20);
}

void heatsweep_release_freed_memory(void) {
  /* The defaults of the GNU C library. */
  mallopt(M_MMAP_THRESHOLD, 128 << 10);
  mallopt(M_TRIM_THRESHOLD, 128 << 10);
  malloc_trim(0);
}

/* Copies the text of an entry behind what `text` contains. */
static void append_text(ExifData *data, ExifIfd directory, ExifTag tag, char *text, size_t size) {
  ExifEntry *entry = exif_content_get_entry(data->ifd[directory], tag);
  if (entry == NULL || entry->format != EXIF_FORMAT_ASCII || entry->data == NULL) return;
  size_t length = strlen(text);
  if (length > 0 && length + 1 < size) text[length++] = ' ';
  for (unsigned int index = 0; index < entry->size && entry->data[index] != 0 && length + 1 < size; index++) text[length++] = (char)entry->data[index];
  text[length] = 0;
}

void heatsweep_exif_read(const uint8_t *bytes, size_t count, heatsweep_image *image) {
  /* Larger blocks do not exist in JPEG files, whose segments have a length of 16 bits. */
  if (count == 0 || count >= 1u << 24) return;
  /* libexif expects a prefix that only JPEG files have. */
  static const uint8_t prefix[6] = {'E', 'x', 'i', 'f', 0, 0};
  size_t missing = count >= sizeof prefix && memcmp(bytes, prefix, sizeof prefix) == 0 ? 0 : sizeof prefix;
  uint8_t *block = malloc(missing + count);
  if (block == NULL) return;
  memcpy(block, prefix, missing);
  memcpy(block + missing, bytes, count);
  ExifData *data = exif_data_new_from_data(block, (unsigned int)(missing + count));
  free(block);
  if (data == NULL) return;
  ExifEntry *entry = exif_content_get_entry(data->ifd[EXIF_IFD_0], EXIF_TAG_ORIENTATION);
  if (entry != NULL && entry->format == EXIF_FORMAT_SHORT && entry->components == 1 && entry->data != NULL && entry->size >= 2) {
    ExifShort orientation = exif_get_short(entry->data, exif_data_get_byte_order(data));
    if (orientation <= 8) image->orientation = (uint8_t)orientation;
  }
  append_text(data, EXIF_IFD_0, EXIF_TAG_MAKE, image->device, sizeof image->device);
  append_text(data, EXIF_IFD_0, EXIF_TAG_MODEL, image->device, sizeof image->device);
  append_text(data, EXIF_IFD_EXIF, EXIF_TAG_DATE_TIME_ORIGINAL, image->date, sizeof image->date);
  exif_data_unref(data);
}
