#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <tiffio.h>

#include "image_formats.h"

/* The file in memory, and libtiff's first error about it. */
typedef struct {
  const uint8_t *bytes;
  size_t count;
  size_t position;
  char error[160];
} source;

static tmsize_t read_bytes(thandle_t handle, void *target, tmsize_t size) {
  source *from = handle;
  size_t rest = from->position < from->count ? from->count - from->position : 0;
  size_t count = (size_t)size < rest ? (size_t)size : rest;
  if (count > 0) memcpy(target, from->bytes + from->position, count);
  from->position += count;
  return (tmsize_t)count;
}

static tmsize_t write_bytes(thandle_t handle, void *bytes, tmsize_t size) {
  (void)handle, (void)bytes, (void)size;
  return -1;
}

static toff_t seek(thandle_t handle, toff_t offset, int origin) {
  source *from = handle;
  from->position = origin == SEEK_CUR ? from->position + offset : origin == SEEK_END ? from->count + offset : offset;
  return from->position;
}

static int close_file(thandle_t handle) {
  (void)handle;
  return 0;
}

static toff_t size_of(thandle_t handle) { return ((source *)handle)->count; }

static void report(thandle_t handle, const char *module, const char *format, va_list arguments) {
  (void)module;
  source *from = handle;
  if (from != NULL && from->error[0] == '\0') vsnprintf(from->error, sizeof from->error, format, arguments);
}

/* libtiff's handlers are global. `report` stores an error with the file that it concerns. */
static void set_handlers(void) {
  TIFFSetErrorHandler(NULL);
  TIFFSetErrorHandlerExt(report);
  TIFFSetWarningHandler(NULL);
}

/* The properties that determine how samples are read. */
typedef struct {
  uint16_t bits;
  uint16_t format; /* SAMPLEFORMAT_UINT, _INT or _IEEEFP */
  uint16_t samples;
  uint16_t photometric;
  uint16_t planar;
  int has_alpha;
  int is_premultiplied;
} layout;

static layout read_layout(TIFF *file) {
  layout found = {0};
  uint16_t extra = 0;
  uint16_t *kinds = NULL;
  TIFFGetFieldDefaulted(file, TIFFTAG_BITSPERSAMPLE, &found.bits);
  TIFFGetFieldDefaulted(file, TIFFTAG_SAMPLEFORMAT, &found.format);
  TIFFGetFieldDefaulted(file, TIFFTAG_SAMPLESPERPIXEL, &found.samples);
  TIFFGetFieldDefaulted(file, TIFFTAG_PLANARCONFIG, &found.planar);
  TIFFGetFieldDefaulted(file, TIFFTAG_EXTRASAMPLES, &extra, &kinds);
  if (!TIFFGetField(file, TIFFTAG_PHOTOMETRIC, &found.photometric)) found.photometric = PHOTOMETRIC_MINISBLACK;
  if (found.format == SAMPLEFORMAT_VOID) found.format = SAMPLEFORMAT_UINT;
  /* Colors that are premultiplied by alpha need no other treatment: they are already blended with black. */
  found.has_alpha = extra > 0 && kinds != NULL && kinds[0] == EXTRASAMPLE_UNASSALPHA;
  found.is_premultiplied = extra > 0 && kinds != NULL && kinds[0] == EXTRASAMPLE_ASSOCALPHA;
  return found;
}

/* A sample as a number. libtiff has converted the byte order. */
static double sample(const uint8_t *bytes, const layout *as) {
  switch (as->bits) {
    case 8: return as->format == SAMPLEFORMAT_INT ? *(const int8_t *)bytes : *bytes;
    case 16: {
      uint16_t value;
      memcpy(&value, bytes, sizeof value);
      return as->format == SAMPLEFORMAT_INT ? (int16_t)value : value;
    }
    case 32: {
      uint32_t value;
      float number;
      memcpy(&value, bytes, sizeof value);
      memcpy(&number, bytes, sizeof number);
      return as->format == SAMPLEFORMAT_IEEEFP ? number : as->format == SAMPLEFORMAT_INT ? (int32_t)value : value;
    }
    default: {
      double number;
      memcpy(&number, bytes, sizeof number);
      return number;
    }
  }
}

/* Stores a sample at an index of the image. */
static void store(heatsweep_image *image, size_t index, const uint8_t *bytes, const layout *as) {
  /* The smallest value can stand for white. Measurements, which have no white, change their sign. */
  int is_inverted = as->photometric == PHOTOMETRIC_MINISWHITE;
  if (image->type == HEATSWEEP_UINT8) {
    ((uint8_t *)image->samples)[index] = is_inverted ? 255 - *bytes : *bytes;
  } else if (image->type == HEATSWEEP_UINT16) {
    uint16_t value;
    memcpy(&value, bytes, sizeof value);
    ((uint16_t *)image->samples)[index] = is_inverted ? 65535 - value : value;
  } else {
    double value = sample(bytes, as);
    ((float *)image->samples)[index] = (float)(is_inverted ? -value : value);
  }
}

/* A strip or a tile: the unit that libtiff decodes. */
typedef struct {
  uint32_t width;
  uint32_t height;
  size_t size; /* in bytes */
  int is_tile;
  size_t sample_size;
  size_t interleaved; /* samples per pixel in it */
} block_layout;

static int read_block_layout(TIFF *file, const layout *as, const heatsweep_image *image, block_layout *blocks) {
  blocks->is_tile = TIFFIsTiled(file);
  blocks->width = image->width;
  if (blocks->is_tile) {
    TIFFGetField(file, TIFFTAG_TILEWIDTH, &blocks->width);
    TIFFGetField(file, TIFFTAG_TILELENGTH, &blocks->height);
  } else {
    TIFFGetFieldDefaulted(file, TIFFTAG_ROWSPERSTRIP, &blocks->height);
    if (blocks->height > image->height) blocks->height = image->height;
  }
  blocks->sample_size = as->bits / 8;
  blocks->interleaved = as->planar == PLANARCONFIG_SEPARATE ? 1 : as->samples;
  tmsize_t size = blocks->is_tile ? TIFFTileSize(file) : TIFFStripSize(file);
  blocks->size = size > 0 ? (size_t)size : 0;
  if (blocks->width == 0 || blocks->height == 0) return 0;
  /* A tile can be larger than a small image, but not by much more than usual tiles of 256 x 256 pixels: damaged files claim gigabytes. */
  size_t max_size = 8 * heatsweep_image_size(image) + (1u << 26);
  return blocks->size <= max_size && blocks->size / blocks->sample_size / blocks->interleaved / blocks->width >= blocks->height;
}

/* Decodes the strips or tiles that begin at a row of the file. The first rows of `image` get their samples. */
static int read_blocks(
    TIFF *file, const layout *as, const block_layout *blocks, uint8_t *block, uint32_t top, heatsweep_image *image) {
  uint16_t planes = as->planar == PLANARCONFIG_SEPARATE ? image->channels : 1;
  uint8_t channels = planes > 1 ? 1 : image->channels;
  int is_copied = image->type != HEATSWEEP_FLOAT && as->photometric != PHOTOMETRIC_MINISWHITE &&
                  blocks->interleaved == image->channels;
  uint32_t rows = image->height - top < blocks->height ? image->height - top : blocks->height;
  for (uint16_t plane = 0; plane < planes; plane++) {
    for (uint32_t left = 0; left < image->width; left += blocks->width) {
      uint32_t columns = image->width - left < blocks->width ? image->width - left : blocks->width;
      tmsize_t found, wanted;
      if (blocks->is_tile) {
        wanted = (tmsize_t)blocks->size;
        found = TIFFReadEncodedTile(file, TIFFComputeTile(file, left, top, 0, plane), block, wanted);
      } else {
        /* The last strip can be shorter. */
        wanted = (tmsize_t)((size_t)rows * columns * blocks->interleaved * blocks->sample_size);
        found = TIFFReadEncodedStrip(file, TIFFComputeStrip(file, top, plane), block, wanted);
      }
      if (found != wanted) return 0;
      for (uint32_t row = 0; row < rows; row++) {
        const uint8_t *pixel = block + (size_t)row * blocks->width * blocks->interleaved * blocks->sample_size;
        size_t target = ((size_t)row * image->width + left) * image->channels + plane;
        if (is_copied) {
          size_t length = columns * blocks->interleaved * blocks->sample_size;
          memcpy((uint8_t *)image->samples + target * blocks->sample_size, pixel, length);
          continue;
        }
        for (uint32_t column = 0; column < columns; column++) {
          for (uint8_t channel = 0; channel < channels; channel++) {
            store(image, target + channel, pixel + channel * blocks->sample_size, as);
          }
          pixel += blocks->interleaved * blocks->sample_size;
          target += image->channels;
        }
      }
    }
  }
  return 1;
}

/* Reads gray or RGB samples of 8 bits or more to the rows of `image` from `first_row`. */
static int read_samples(
    TIFF *file, const layout *as, const heatsweep_options *options, uint32_t first_row, heatsweep_image *image) {
  heatsweep_image decoded = *image;
  decoded.frames = 1;
  decoded.width = image->full_width;
  decoded.height = image->full_height;
  block_layout blocks = {0};
  if (!read_block_layout(file, as, &decoded, &blocks)) {
    return heatsweep_image_fail(image, "its strips or tiles have an invalid size");
  }
  /* Only the rows of one strip or tile at once. If the image is reduced, even they can be larger than the result. */
  uint32_t rows = blocks.height < decoded.height ? blocks.height : decoded.height;
  if (!heatsweep_image_check(image, decoded.width, rows, 4 * options->max_samples)) return 0;
  size_t row_size = heatsweep_image_size(&decoded) / decoded.height;
  uint8_t *block = malloc(blocks.size);
  decoded.samples = malloc(row_size * rows);
  int is_read = block != NULL && decoded.samples != NULL;
  for (uint32_t top = 0; top < decoded.height && is_read; top += blocks.height) {
    is_read = read_blocks(file, as, &blocks, block, top, &decoded);
    for (uint32_t row = 0; row < blocks.height && top + row < decoded.height && is_read; row++) {
      heatsweep_image_add_row(image, options, first_row + top + row, (uint8_t *)decoded.samples + row * row_size);
    }
  }
  free(block);
  free(decoded.samples);
  return is_read;
}

/* Reads everything else, such as palettes, CMYK and less than 8 bits, by libtiff's conversion to 8-bit RGB. */
static int read_converted(TIFF *file, const heatsweep_options *options, uint32_t first_row, heatsweep_image *image) {
  uint32_t width = image->full_width, height = image->full_height;
  /* Unlike other images, these are decoded as a whole before they are reduced. */
  if (!heatsweep_image_check(image, width, height, 4 * options->max_samples)) return 0;
  uint32_t *pixels = calloc((size_t)width * height, sizeof *pixels);
  /* With the file's own orientation, libtiff keeps the order of rows and columns. The caller reorients the image. */
  int is_read = pixels != NULL && TIFFReadRGBAImageOriented(file, width, height, pixels, image->orientation, 1);
  for (uint32_t row = 0; row < height && is_read; row++) {
    uint32_t *packed = pixels + (size_t)row * width;
    for (uint32_t column = 0; column < width; column++) {
      /* The colors are premultiplied by alpha, and thus blended with black. */
      uint8_t colors[3] = {TIFFGetR(packed[column]), TIFFGetG(packed[column]), TIFFGetB(packed[column])};
      /* Samples take less memory than pixels, so that only pixels that have been read are overwritten. */
      memcpy((uint8_t *)packed + (size_t)column * image->channels, colors, image->channels);
    }
    heatsweep_image_add_row(image, options, first_row + row, packed);
  }
  free(pixels);
  return is_read;
}

/* Allocates an image for its first frame, and checks that the others have the same format. */
static int begin_frame(
    heatsweep_image *image, heatsweep_image *frame, uint32_t index, const heatsweep_options *options) {
  if (index == 0) {
    if (frame->frames == 1) heatsweep_image_reduce(frame, options);
    *image = *frame;
    return heatsweep_image_allocate(image, options->max_samples);
  }
  if (frame->width == image->width && frame->height == image->height && frame->channels == image->channels &&
      frame->type == image->type) return 1;
  return heatsweep_image_fail(
      image, "expected images of one size and type, found %u x %u x %u and %u x %u x %u",
      image->height, image->width, image->channels, frame->height, frame->width, frame->channels);
}

static int read_frame(TIFF *file, const heatsweep_options *options, uint32_t index, heatsweep_image *image) {
  heatsweep_image frame = {.frames = image->frames};
  uint16_t orientation = ORIENTATION_TOPLEFT, compression = COMPRESSION_NONE;
  TIFFGetFieldDefaulted(file, TIFFTAG_ORIENTATION, &orientation);
  TIFFGetFieldDefaulted(file, TIFFTAG_COMPRESSION, &compression);
  frame.orientation = orientation >= 1 && orientation <= 8 ? (uint8_t)orientation : 1;
  TIFFGetField(file, TIFFTAG_IMAGEWIDTH, &frame.width);
  TIFFGetField(file, TIFFTAG_IMAGELENGTH, &frame.height);
  frame.full_width = frame.width;
  frame.full_height = frame.height;
  layout as = read_layout(file);
  if (options->keeps_indices && as.photometric == PHOTOMETRIC_PALETTE && as.bits == 8) {
    as.photometric = PHOTOMETRIC_MINISBLACK;
  }
  if (as.photometric == PHOTOMETRIC_YCBCR && compression == COMPRESSION_JPEG && as.planar == PLANARCONFIG_CONTIG) {
    /* libjpeg converts the colors. */
    TIFFSetField(file, TIFFTAG_JPEGCOLORMODE, JPEGCOLORMODE_RGB);
    as.photometric = PHOTOMETRIC_RGB;
  }
  int is_gray = as.photometric == PHOTOMETRIC_MINISBLACK || as.photometric == PHOTOMETRIC_MINISWHITE;
  int is_integer = (as.format == SAMPLEFORMAT_UINT || as.format == SAMPLEFORMAT_INT) &&
                   (as.bits == 8 || as.bits == 16 || as.bits == 32);
  int is_float = as.format == SAMPLEFORMAT_IEEEFP && (as.bits == 32 || as.bits == 64);
  uint32_t first_row = index * frame.height;
  int colors = is_gray ? 1 : 3;
  frame.channels = (uint8_t)colors;
  if ((!is_gray && as.photometric != PHOTOMETRIC_RGB) || !(is_integer || is_float)) {
    return begin_frame(image, &frame, index, options) && read_converted(file, options, first_row, image);
  }
  /* One further sample is alpha, or ignored as by viewers. More are another kind of data, such as spectral bands. */
  if (as.samples < colors + as.has_alpha || as.samples > colors + 1) {
    return heatsweep_image_fail(image, "expected %d or %d samples per pixel, found %d", colors, colors + 1, as.samples);
  }
  if (as.has_alpha) frame.channels++;
  frame.ignored_channels = as.samples > frame.channels && !as.is_premultiplied;
  if (as.format != SAMPLEFORMAT_UINT || as.bits > 16) {
    frame.type = HEATSWEEP_FLOAT;
  } else if (as.bits == 16) {
    frame.type = HEATSWEEP_UINT16;
  }
  return begin_frame(image, &frame, index, options) && read_samples(file, &as, options, first_row, image);
}

/* Whether the current image is neither a preview nor a mask. */
static int is_frame(TIFF *file) {
  uint32_t kind = 0;
  TIFFGetFieldDefaulted(file, TIFFTAG_SUBFILETYPE, &kind);
  return (kind & (FILETYPE_REDUCEDIMAGE | FILETYPE_MASK)) == 0;
}

/* The number of images that the current one stands for: ImageJ lists only the first image of a stack above 4 GB. */
static int stated_images(TIFF *file) {
  char *text = NULL;
  if (!TIFFGetField(file, TIFFTAG_IMAGEDESCRIPTION, &text) || strncmp(text, "ImageJ=", 7) != 0) return 1;
  const char *count = strstr(text, "\nimages=");
  return count != NULL ? atoi(count + strlen("\nimages=")) : 1;
}

static int read_file(TIFF *file, const source *from, const heatsweep_options *options, heatsweep_image *image) {
  image->frames = 0;
  do {
    image->frames += is_frame(file);
  } while (TIFFReadDirectory(file));
  if (image->frames == 0) return heatsweep_image_fail(image, "it contains only previews and masks");
  /* The list also ends where a file was truncated. */
  if (from->error[0] != '\0') return 0;
  TIFFSetDirectory(file, 0);
  if (image->frames == 1 && stated_images(file) > 1) {
    return heatsweep_image_fail(image, "expected %d images, found only the first one", stated_images(file));
  }
  uint32_t index = 0, count = image->frames;
  do {
    if (is_frame(file) && !read_frame(file, options, index++, image)) return 0;
  } while (index < count && TIFFReadDirectory(file));
  return index == count;
}

int heatsweep_tiff_read(const uint8_t *bytes, size_t count, heatsweep_options options, heatsweep_image *image) {
  source from = {bytes, count, 0, ""};
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, set_handlers);
  /* `m` reads through the functions above instead of mapping the file, so that each access is checked against its size. */
  TIFF *file = TIFFClientOpen("image", "rm", &from, read_bytes, write_bytes, seek, close_file, size_of, NULL, NULL);
  int is_read = file != NULL && read_file(file, &from, &options, image);
  if (file != NULL) TIFFClose(file);
  if (is_read) return 1;
  if (image->message[0] != '\0') return 0;
  return heatsweep_image_fail(image, "%s", from.error[0] != '\0' ? from.error : "its pixels cannot be decoded");
}
