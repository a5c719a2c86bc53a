#include <setjmp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <jpeglib.h>

#include <jerror.h>

#include "image_formats.h"

typedef struct {
  struct jpeg_error_mgr base; /* first, since libjpeg passes a pointer to it */
  jmp_buf environment;
  char text[JMSG_LENGTH_MAX];
} error_manager;

static void fail(j_common_ptr decoder) {
  error_manager *errors = (error_manager *)decoder->err;
  errors->base.format_message(decoder, errors->text);
  longjmp(errors->environment, 1);
}

/*
 * libjpeg makes up missing data. Files that end early are rejected, unless only the last tenth of the rows or the mark at the end is missing, as in
 * the files of some cameras. Other warnings concern damage that viewers tolerate as well.
 */
static void warn(j_common_ptr common, int level) {
  int code = common->err->msg_code;
  if (level >= 0 || (code != JWRN_HIT_MARKER && code != JWRN_JPEG_EOF)) return;
  j_decompress_ptr decoder = (j_decompress_ptr)common;
  JDIMENSION rows = decoder->total_iMCU_rows;
  JDIMENSION missing = rows > decoder->input_iMCU_row ? rows - decoder->input_iMCU_row : 0;
  /* Some files store all rows several times: with more details each time, or color by color. */
  int has_scans = decoder->progressive_mode || decoder->comps_in_scan < decoder->num_components;
  /* The end of the file may be reached before its last rows are decoded. Only the other warning means that bits are missing. */
  if (code == JWRN_JPEG_EOF && missing <= 1 && !has_scans) return;
  if (missing > rows / 10 || has_scans) fail(common);
}

static void ignore(j_common_ptr decoder) { (void)decoder; }

/* Converts CMYK as Adobe's programs store it, inverted: 255 is no ink. */
static void convert_cmyk(const uint8_t *from, uint8_t *to, size_t pixels) {
  for (size_t pixel = 0; pixel < pixels; pixel++) {
    for (int channel = 0; channel < 3; channel++) {
      to[3 * pixel + channel] = (uint8_t)((from[4 * pixel + channel] * from[4 * pixel + 3] + 127) / 255);
    }
  }
}

static void read_metadata(j_decompress_ptr decoder, heatsweep_image *image) {
  for (jpeg_saved_marker_ptr marker = decoder->marker_list; marker != NULL; marker = marker->next) {
    /* The same segments contain other metadata, with other prefixes. */
    if (marker->data_length > 6 && memcmp(marker->data, "Exif\0", 6) == 0) {
      heatsweep_exif_read(marker->data, marker->data_length, image);
      return;
    }
  }
}

int heatsweep_jpeg_read(const uint8_t *bytes, size_t count, heatsweep_options options, heatsweep_image *image) {
  /* An error before the decoder is created must not find random pointers in it. */
  struct jpeg_decompress_struct decoder = {0};
  error_manager errors = {0};
  decoder.err = jpeg_std_error(&errors.base);
  errors.base.error_exit = fail;
  errors.base.emit_message = warn;
  errors.base.output_message = ignore;
  /* Volatile, since it changes after setjmp. */
  uint8_t *volatile row = NULL;
  if (setjmp(errors.environment)) {
    jpeg_destroy_decompress(&decoder);
    free(row);
    return heatsweep_image_fail(image, "%s", errors.text);
  }
  jpeg_create_decompress(&decoder);
  jpeg_mem_src(&decoder, bytes, count);
  jpeg_save_markers(&decoder, JPEG_APP0 + 1, 0xFFFF);
  jpeg_read_header(&decoder, TRUE);
  read_metadata(&decoder, image);
  for (int index = 0; decoder.quant_tbl_ptrs[0] != NULL && index < DCTSIZE2; index++) {
    image->quantization += decoder.quant_tbl_ptrs[0]->quantval[index];
  }
  int is_cmyk = decoder.jpeg_color_space == JCS_CMYK || decoder.jpeg_color_space == JCS_YCCK;
  int is_gray = decoder.jpeg_color_space == JCS_GRAYSCALE;
  decoder.out_color_space = is_cmyk ? JCS_CMYK : is_gray ? JCS_GRAYSCALE : JCS_RGB;
  image->channels = is_gray ? 1 : 3;
  image->type = HEATSWEEP_UINT8;
  image->full_width = decoder.image_width;
  image->full_height = decoder.image_height;
  decoder.scale_num = 1;
  /* Colors of masks must not be mixed. */
  int is_scaled = options.scales_jpeg && !options.keeps_indices;
  decoder.scale_denom = is_scaled ? 1u << heatsweep_image_halvings(image, &options) : 1;
  jpeg_calc_output_dimensions(&decoder);
  image->width = decoder.output_width;
  image->height = decoder.output_height;
  if (!is_scaled && !options.keeps_indices) heatsweep_image_reduce(image, &options);
  /* Progressive files are decoded in memory before they are reduced. */
  int needs_memory = jpeg_has_multiple_scans(&decoder);
  if ((needs_memory && !heatsweep_image_check(image, image->full_width, image->full_height, 4 * options.max_samples)) ||
      !heatsweep_image_allocate(image, options.max_samples)) {
    jpeg_destroy_decompress(&decoder);
    return 0;
  }
  jpeg_start_decompress(&decoder);
  /* A row of up to four inks, and behind it their three colors. */
  row = malloc((size_t)decoder.output_width * 7);
  if (row == NULL) ERREXIT1(&decoder, JERR_OUT_OF_MEMORY, 0);
  uint8_t *colors = row + (size_t)decoder.output_width * 4;
  while (decoder.output_scanline < decoder.output_height) {
    JSAMPROW line = is_cmyk ? row : colors;
    jpeg_read_scanlines(&decoder, &line, 1);
    if (is_cmyk) convert_cmyk(row, colors, decoder.output_width);
    heatsweep_image_add_row(image, &options, decoder.output_scanline - 1, colors);
  }
  jpeg_finish_decompress(&decoder);
  jpeg_destroy_decompress(&decoder);
  free(row);
  return 1;
}

size_t heatsweep_jpeg_write(const uint8_t *samples, uint32_t width, uint32_t height, uint8_t channels, int quality, uint8_t **file) {
  struct jpeg_compress_struct encoder = {0};
  error_manager errors;
  unsigned long count = 0;
  *file = NULL;
  encoder.err = jpeg_std_error(&errors.base);
  errors.base.error_exit = fail;
  if (setjmp(errors.environment)) {
    /* The buffer may have moved, which libjpeg only tells at the end. */
    if (*file != NULL) encoder.dest->term_destination(&encoder);
    jpeg_destroy_compress(&encoder);
    free(*file);
    *file = NULL;
    return 0;
  }
  jpeg_create_compress(&encoder);
  jpeg_mem_dest(&encoder, file, &count);
  encoder.image_width = width;
  encoder.image_height = height;
  encoder.input_components = channels;
  encoder.in_color_space = channels == 1 ? JCS_GRAYSCALE : JCS_RGB;
  jpeg_set_defaults(&encoder);
  jpeg_set_quality(&encoder, quality, TRUE);
  jpeg_start_compress(&encoder, TRUE);
  while (encoder.next_scanline < height) {
    JSAMPROW line = (JSAMPROW)samples + (size_t)encoder.next_scanline * width * channels;
    jpeg_write_scanlines(&encoder, &line, 1);
  }
  jpeg_finish_compress(&encoder);
  jpeg_destroy_compress(&encoder);
  return count;
}
