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
  uint16_t stored = as->samples < image->channels ? as->samples : image->channels;
  uint16_t planes = as->planar == PLANARCONFIG_SEPARATE ? stored : 1, channels = planes > 1 ? 1 : stored;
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

/* Adds a row of a page, which may store equal pixels in other channels than the first page: as gray, RGB or opaque. */
static int add_row(
    heatsweep_image *image, const heatsweep_options *options, uint32_t row, const uint8_t *from, size_t channels) {
  if (channels == image->channels) {
    heatsweep_image_add_row(image, options, row, from);
    return 1;
  }
  size_t size = image->type == HEATSWEEP_UINT8 ? 1 : 2, colors = channels < 3 ? 1 : 3;
  size_t kept_colors = image->channels < 3 ? 1 : 3;
  uint8_t *to = (uint8_t *)image->samples + (size_t)row * image->width * image->channels * size;
  for (uint32_t column = 0; column < image->width; column++, from += channels * size, to += image->channels * size) {
    const uint8_t opaque[2] = {255, 255}, *alpha = channels > colors ? from + colors * size : opaque;
    if ((colors > kept_colors && memcmp(from, from + size, 2 * size) != 0) ||
        (image->channels == kept_colors && memcmp(alpha, opaque, size) != 0)) {
      return heatsweep_image_unsupported(image, "only later pages have colors or transparency; save all pages alike");
    }
    for (size_t channel = 0; channel < image->channels; channel++) {
      memcpy(to + channel * size, channel < kept_colors ? from + channel % colors * size : alpha, size);
    }
  }
  return 1;
}

/* Reads gray or RGB samples of 8 bits or more to the rows of `image` from `first_row`. */
static int read_samples(
    TIFF *file, const layout *as, const heatsweep_options *options, uint32_t first_row, uint8_t channels,
    heatsweep_image *image) {
  heatsweep_image decoded = *image;
  decoded.channels = channels;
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
  decoded.samples = calloc(rows, row_size);
  int is_read = block != NULL && decoded.samples != NULL;
  for (uint32_t top = 0; top < decoded.height && is_read; top += blocks.height) {
    is_read = read_blocks(file, as, &blocks, block, top, &decoded);
    for (uint32_t row = 0; row < blocks.height && top + row < decoded.height && is_read; row++) {
      is_read = add_row(image, options, first_row + top + row, (uint8_t *)decoded.samples + row * row_size, channels);
    }
  }
  free(block);
  free(decoded.samples);
  return is_read;
}

/* Reads everything else, such as palettes, CMYK and less than 8 bits, by libtiff's conversion to 8-bit RGB. */
static int read_converted(
    TIFF *file, const layout *as, const heatsweep_options *options, uint32_t first_row, uint8_t channels,
    heatsweep_image *image) {
  TIFFRGBAImage converter;
  char reason[1024];
  if (!TIFFRGBAImageBegin(&converter, file, 1, reason)) {
    return heatsweep_image_unsupported(
        image, "pixels of %d x %d bits in the sample format %d and the photometric interpretation %d are not supported",
        as->samples, as->bits, as->format, as->photometric);
  }
  TIFFRGBAImageEnd(&converter);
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
      memcpy((uint8_t *)packed + (size_t)column * channels, colors, channels);
    }
    is_read = add_row(image, options, first_row + row, (uint8_t *)packed, channels);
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
  if (frame->width == image->width && frame->height == image->height && frame->type == image->type &&
      (frame->channels == image->channels || image->type != HEATSWEEP_FLOAT)) return 1;
  return heatsweep_image_unsupported(
      image, "expected images of one size and type, found %u x %u x %u and %u x %u x %u; save them separately",
      image->height, image->width, image->channels, frame->height, frame->width, frame->channels);
}

static int read_frame(TIFF *file, const heatsweep_options *options, uint32_t index, heatsweep_image *image) {
  heatsweep_image frame = {.frames = image->frames};
  uint16_t orientation = ORIENTATION_TOPLEFT, compression = COMPRESSION_NONE;
  TIFFGetFieldDefaulted(file, TIFFTAG_ORIENTATION, &orientation);
  TIFFGetFieldDefaulted(file, TIFFTAG_COMPRESSION, &compression);
  if (!TIFFIsCODECConfigured(compression)) {
    return heatsweep_image_unsupported(image, "its compression, number %d, is not supported", compression);
  }
  uint32_t depth = 1;
  TIFFGetField(file, TIFFTAG_IMAGEDEPTH, &depth);
  if (depth > 1) return heatsweep_image_unsupported(image, "expected a page per slice, found %u slices in one", depth);
  frame.orientation = orientation >= 1 && orientation <= 8 ? (uint8_t)orientation : 1;
  TIFFGetField(file, TIFFTAG_IMAGEWIDTH, &frame.width);
  TIFFGetField(file, TIFFTAG_IMAGELENGTH, &frame.height);
  frame.full_width = frame.width;
  frame.full_height = frame.height;
  layout as = read_layout(file);
  if ((options->keeps_indices || options->has_channels) && as.photometric == PHOTOMETRIC_PALETTE && as.bits == 8) {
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
  /* Two or three channels become red, green and blue. */
  int has_channels = is_gray && !as.has_alpha && (as.samples == 3 || (as.samples == 2 && options->has_channels));
  int colors = is_gray && !has_channels ? 1 : 3;
  frame.channels = (uint8_t)colors;
  if ((!is_gray && as.photometric != PHOTOMETRIC_RGB) || !(is_integer || is_float)) {
    return begin_frame(image, &frame, index, options) && read_converted(file, &as, options, first_row, colors, image);
  }
  /* One further sample is alpha, or ignored as by viewers. More are another kind of data, such as spectral bands. */
  if (!has_channels && (as.samples < colors + as.has_alpha || as.samples > colors + 1)) {
    return heatsweep_image_unsupported(image, "expected gray or 3 colors, and alpha, found %d channels", as.samples);
  }
  if (as.has_alpha) frame.channels++;
  frame.ignored_channels = as.samples > frame.channels && !as.is_premultiplied;
  if (as.format != SAMPLEFORMAT_UINT || as.bits > 16) {
    frame.type = HEATSWEEP_FLOAT;
  } else if (as.bits == 16) {
    frame.type = HEATSWEEP_UINT16;
  }
  if (!begin_frame(image, &frame, index, options)) return 0;
  return read_samples(file, &as, options, first_row, frame.channels, image);
}

/* Whether the current image is neither a preview nor a mask. */
static int is_frame(TIFF *file) {
  uint32_t kind = 0;
  TIFFGetFieldDefaulted(file, TIFFTAG_SUBFILETYPE, &kind);
  return (kind & (FILETYPE_REDUCEDIMAGE | FILETYPE_MASK)) == 0;
}

/* Counts to the end of the list of pages. Only an error that ends it stays: libtiff also reports harmless tags. */
static uint32_t count_frames(TIFF *file, source *from) {
  uint32_t count = 0;
  do {
    count += is_frame(file);
    from->error[0] = '\0';
  } while (TIFFReadDirectory(file));
  return count;
}

static int read_file(TIFF *file, source *from, const heatsweep_options *options, heatsweep_image *image) {
  image->frames = count_frames(file, from);
  if (image->frames == 0) return heatsweep_image_unsupported(image, "it contains only previews and masks");
  /* The list also ends where a file was truncated. */
  if (from->error[0] != '\0') return 0;
  TIFFSetDirectory(file, 0);
  uint32_t index = 0, count = image->frames;
  do {
    if (is_frame(file) && !read_frame(file, options, index++, image)) return 0;
  } while (index < count && TIFFReadDirectory(file));
  return index == count;
}

static TIFF *open_file(source *from) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, set_handlers);
  /* `m` reads through the functions above instead of mapping the file, so that each access is checked. */
  return TIFFClientOpen("image", "rm", from, read_bytes, write_bytes, seek, close_file, size_of, NULL, NULL);
}

char *heatsweep_tiff_describe(const uint8_t *bytes, size_t count, uint32_t *frames, uint16_t *samples) {
  source from = {bytes, count, 0, ""};
  TIFF *file = open_file(&from);
  if (file == NULL) return NULL;
  char *text = NULL;
  text = TIFFGetField(file, TIFFTAG_IMAGEDESCRIPTION, &text) ? strdup(text) : NULL;
  *samples = read_layout(file).samples;
  if (text != NULL) *frames = count_frames(file, &from);
  TIFFClose(file);
  if (from.error[0] == '\0') return text;
  free(text);
  return NULL;
}

int heatsweep_tiff_read(const uint8_t *bytes, size_t count, heatsweep_options options, heatsweep_image *image) {
  source from = {bytes, count, 0, ""};
  TIFF *file = open_file(&from);
  int is_read = file != NULL && read_file(file, &from, &options, image);
  if (file != NULL) TIFFClose(file);
  if (is_read) return 1;
  if (image->message[0] != '\0') return 0;
  return heatsweep_image_fail(image, "%s", from.error[0] != '\0' ? from.error : "its pixels cannot be decoded");
}
