#include <algorithm>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <limits>
#include <memory>
#include <new>
#include <sstream>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

/* GDCM's headers contain assertions that valid files violate. */
#ifndef NDEBUG
#define NDEBUG
#endif
#include <gdcmImageApplyLookupTable.h>
#include <gdcmImageChangePhotometricInterpretation.h>
#include <gdcmImageHelper.h>
#include <gdcmPixmapReader.h>
#include <gdcmTrace.h>

#include "elements.h"
#include "image_formats.h"

/*
 * Decodes DICOM files for heatsweep by GDCM, one after another:
 *
 *   heatsweep-dicom MAX_SAMPLES
 *
 * Reads requests from standard input: `P` for pixels or `E` for elements only, a path, and a zero byte. Answers each on
 * standard output by a `heatsweep_image`, the samples unless their address is NULL, and `elements_as_json` after its
 * length in 64 bits, which is 0 if the file cannot be parsed. Gray values are as stored: heatsweep rescales them. Ends
 * when standard input is closed, or with exit code 1 when a file makes GDCM crash.
 */

namespace {

const gdcm::Tag pixel_tag(0x7FE0, 0x0010);

/* The bytes of an element; NULL if there are none. */
const gdcm::ByteValue *find_bytes(const gdcm::DataSet &dataset, const gdcm::Tag &tag) {
  return dataset.FindDataElement(tag) ? dataset.GetDataElement(tag).GetByteValue() : nullptr;
}

/* An element of group 0028 that has 16 bits; 0 if there is none. */
uint16_t read_word(const gdcm::DataSet &dataset, uint16_t element) {
  const gdcm::ByteValue *bytes = find_bytes(dataset, gdcm::Tag(0x0028, element));
  uint16_t word = 0;
  if (bytes && bytes->GetLength() >= sizeof word) std::memcpy(&word, bytes->GetPointer(), sizeof word);
  return word;
}

/* Copies an element's text, without the spaces that fill it up, behind what `text` contains. */
template <size_t size>
void read_text(const gdcm::DataSet &dataset, uint16_t group, uint16_t element, char (&text)[size]) {
  const gdcm::ByteValue *bytes = find_bytes(dataset, gdcm::Tag(group, element));
  if (!bytes) return;
  std::string value(bytes->GetPointer(), bytes->GetLength());
  value = value.substr(0, value.find('\0'));
  value.erase(value.find_last_not_of(' ') + 1);
  const size_t length = std::strlen(text);
  std::snprintf(text + length, size - length, length > 0 && !value.empty() ? " %s" : "%s", value.c_str());
}

/*
 * Whether the file ends within the pixel data. GDCM replaces what is missing by zeros.
 * Big-endian and deflated datasets are not checked.
 */
bool is_truncated(const std::string &file, const gdcm::TransferSyntax &syntax, const gdcm::DataElement &pixels) {
  const char *const bytes = file.data();
  const size_t count = file.size();
  if (syntax == gdcm::TransferSyntax::DeflatedExplicitVRLittleEndian || syntax.GetSwapCode() == gdcm::SwapCode::BigEndian) return false;
  const uint8_t tag[] = {0xE0, 0x7F, (uint8_t)pixels.GetTag().GetElement(), 0x00}, end_of_sequence[] = {0xFE, 0xFF, 0xDD, 0xE0};
  auto number = [&](size_t position) {
    uint32_t value;
    std::memcpy(&value, bytes + position, sizeof value);
    return value;
  };
  const uint32_t length = pixels.GetVL();
  for (size_t start = 0; start + 12 <= count; start++) {
    if (std::memcmp(bytes + start, tag, sizeof tag) != 0) continue;
    /* The length is at byte 4, or at byte 8 if the tag is followed by the type and two zeros. */
    for (size_t header : {8, 12}) {
      size_t position = start + header;
      if (number(position - 4) != length) continue;
      if (length != 0xFFFFFFFF) {
        if (length <= count - position) return false;
        continue;
      }
      /* Compressed images are a sequence of items, each with a tag and a length. */
      while (position + 8 <= count && std::memcmp(bytes + position, end_of_sequence, 4) != 0) position += 8 + (size_t)number(position + 4);
      if (position <= count) return false;
    }
  }
  return true;
}

/* Whether uncompressed pixel data are shorter than the image. GDCM replaces what is missing by zeros. */
bool is_incomplete(const gdcm::Pixmap &image) {
  /* Packed pixels of 12 bits, and colors that pairs of pixels share, take less space than decoded pixels. */
  if (image.GetTransferSyntax().IsEncapsulated() || image.GetPixelFormat().GetBitsAllocated() % 8 != 0 ||
      image.GetPhotometricInterpretation() == gdcm::PhotometricInterpretation::YBR_FULL_422) return false;
  const gdcm::ByteValue *bytes = image.GetDataElement().GetByteValue();
  return !bytes || bytes->GetLength() < image.GetBufferLength();
}

/* Decoded samples as stored. */
struct stored_samples {
  std::string_view bytes;
  gdcm::PixelFormat format;
  /* The memory of `bytes`, unless these are the image's own. */
  std::vector<char> buffer;
};

bool is_plain(const gdcm::TransferSyntax &syntax) {
  return syntax == gdcm::TransferSyntax::ImplicitVRLittleEndian || syntax == gdcm::TransferSyntax::ExplicitVRLittleEndian;
}

/* Whether the pixel data are gray words that need no decoding. GDCM would copy them several times. */
bool is_plain_gray(const gdcm::Pixmap &image) {
  const gdcm::PixelFormat &format = image.GetPixelFormat();
  const gdcm::ByteValue *bytes = image.GetDataElement().GetByteValue();
  return is_plain(image.GetTransferSyntax()) && bytes && bytes->GetLength() == image.GetBufferLength() && format.GetSamplesPerPixel() == 1 &&
         format.GetBitsAllocated() == 16 && format.GetHighBit() + 1 == format.GetBitsStored();
}

bool decode(const gdcm::Pixmap &image, stored_samples &samples) {
  if (is_plain_gray(image)) {
    const gdcm::ByteValue *bytes = image.GetDataElement().GetByteValue();
    samples.bytes = {bytes->GetPointer(), bytes->GetLength()};
  } else {
    samples.buffer.resize(image.GetBufferLength());
    if (samples.buffer.empty() || !image.GetBuffer(samples.buffer.data())) return false;
    samples.bytes = {samples.buffer.data(), samples.buffer.size()};
  }
  /* Decoding can correct the format. */
  samples.format = image.GetPixelFormat();
  unsigned int bits = samples.format.GetBitsStored();
  return bits >= 1 && bits <= samples.format.GetBitsAllocated();
}

/* Converts samples to numbers. Bits above those stored are cleared, since they can contain overlays. */
template <typename Stored, typename Sample>
void convert(const stored_samples &from, Sample *to, size_t count) {
  const unsigned int unused = 8 * sizeof(Stored) - from.format.GetBitsStored();
  const bool is_signed = from.format.GetPixelRepresentation() == 1;
  const char *const bytes = from.bytes.data();
  for (size_t index = 0; index < count; index++) {
    Stored stored;
    std::memcpy(&stored, bytes + index * sizeof stored, sizeof stored);
    /* Shifting back extends the sign. */
    stored = (Stored)(stored << unused);
    to[index] = is_signed ? (Sample)((std::make_signed_t<Stored>)stored >> unused) : (Sample)(stored >> unused);
  }
}

/*
 * Whether decoded colors are YCbCr. Many tools keep the tag RGB of an image that they compress, although JPEG converts
 * it. The first segment of the compressed image is right: JFIF requires YCbCr, and Adobe's segment ends with the kind.
 */
bool is_ybr(const gdcm::Pixmap &image) {
  const gdcm::SequenceOfFragments *fragments = image.GetDataElement().GetSequenceOfFragments();
  char start[18] = {};
  if (fragments && fragments->GetNumberOfFragments() > 0) {
    const gdcm::ByteValue *bytes = fragments->GetFragment(0).GetByteValue();
    if (bytes) std::memcpy(start, bytes->GetPointer(), std::min<size_t>(bytes->GetLength(), sizeof start));
  }
  if (std::memcmp(start + 6, "JFIF", 5) == 0) return true;
  if (std::memcmp(start + 2, "\xFF\xEE\0\x0E" "Adobe", 9) == 0) return start[17] != 0;
  const gdcm::PhotometricInterpretation::PIType colors = image.GetPhotometricInterpretation();
  return colors == gdcm::PhotometricInterpretation::YBR_FULL || colors == gdcm::PhotometricInterpretation::YBR_FULL_422;
}

/* Joins the colors of each pixel, and scales them to the range of their type. */
template <typename Sample>
void convert_colors(const gdcm::Pixmap &image, const stored_samples &stored, heatsweep_image *result) {
  const size_t pixels = (size_t)result->width * result->height;
  const bool converts = is_ybr(image);
  /* GDCM joins the colors of compressed images, whatever the tag says. */
  const bool is_planar = image.GetPlanarConfiguration() == 1 && !image.GetTransferSyntax().IsEncapsulated();
  const size_t step = is_planar ? 1 : 3, distance = is_planar ? pixels : 1;
  const unsigned int bits = stored.format.GetBitsStored();
  const uint32_t stored_white = (1u << bits) - 1, white = std::numeric_limits<Sample>::max();
  Sample *to = (Sample *)result->samples;
  for (size_t frame = 0; frame < result->frames; frame++) {
    const Sample *from = (const Sample *)stored.bytes.data() + 3 * pixels * frame;
    for (size_t pixel = 0; pixel < pixels; pixel++, from += step, to += 3) {
      const Sample color[3] = {from[0], from[distance], from[2 * distance]};
      if (converts) {
        gdcm::ImageChangePhotometricInterpretation::YBR2RGB(to, color, bits);
      } else {
        std::memcpy(to, color, sizeof color);
      }
      if (stored_white == white) continue;
      for (int channel = 0; channel < 3; channel++) {
        to[channel] = (Sample)(((to[channel] & stored_white) * white + stored_white / 2) / stored_white);
      }
    }
  }
}

int read_color(const gdcm::Pixmap &image, size_t max_samples, heatsweep_image *result) {
  const int bits = image.GetPixelFormat().GetBitsAllocated();
  if (bits != 8 && bits != 16) {
    return heatsweep_image_unsupported(result, "expected colors of 8 or 16 bits, found %d bits", bits);
  }
  /* GDCM mixes up their bytes. */
  if (bits == 16 && image.GetTransferSyntax() == gdcm::TransferSyntax::RLELossless) {
    return heatsweep_image_unsupported(result, "expected colors of 8 bits in run lengths, found 16 bits");
  }
  result->channels = 3;
  result->type = bits == 8 ? HEATSWEEP_UINT8 : HEATSWEEP_UINT16;
  if (!heatsweep_image_allocate(result, max_samples)) return 0;
  stored_samples stored;
  if (!decode(image, stored) || stored.format.GetBitsAllocated() != bits || stored.bytes.size() < heatsweep_image_size(result)) {
    return heatsweep_image_fail(result, "its pixels cannot be decoded");
  }
  if (bits == 8) {
    convert_colors<uint8_t>(image, stored, result);
  } else {
    convert_colors<uint16_t>(image, stored, result);
  }
  return 1;
}

int read_gray(const gdcm::Pixmap &image, size_t max_samples, heatsweep_image *result) {
  result->channels = 1;
  if (!heatsweep_image_check(result, result->width, result->height, max_samples)) return 0;
  stored_samples stored;
  if (!decode(image, stored)) return heatsweep_image_fail(result, "its pixels cannot be decoded");
  const size_t pixels = (size_t)result->width * result->height * result->frames;
  const int bits = stored.format.GetBitsAllocated();
  if (stored.bytes.size() < pixels * bits / 8) return heatsweep_image_fail(result, "its pixels cannot be decoded");
  /* Most large images have words, which take half the time of floats to send. */
  const bool has_words = bits == 16 && stored.format.GetPixelRepresentation() == 0;
  result->type = has_words ? HEATSWEEP_UINT16 : HEATSWEEP_FLOAT;
  if (!heatsweep_image_allocate(result, max_samples)) return 0;
  if (has_words) {
    convert<uint16_t>(stored, (uint16_t *)result->samples, pixels);
    return 1;
  }
  float *samples = (float *)result->samples;
  switch (bits) {
    case 8: convert<uint8_t>(stored, samples, pixels); return 1;
    case 16: convert<uint16_t>(stored, samples, pixels); return 1;
    case 32: convert<uint32_t>(stored, samples, pixels); return 1;
    default: return heatsweep_image_unsupported(result, "expected 8, 16 or 32 bits per pixel, found %d", bits);
  }
}

/* Reads single bits, as in segmentations, or floating-point numbers. GDCM's reader of images supports neither. */
int read_plain(const std::string &file, const gdcm::Tag &tag, size_t max_samples, heatsweep_image *result) {
  std::istringstream stream(file);
  gdcm::Reader reader;
  reader.SetStream(stream);
  if (!reader.Read()) return heatsweep_image_fail(result, "it contains no image that can be decoded");
  const gdcm::File &parsed = reader.GetFile();
  const gdcm::DataSet &dataset = parsed.GetDataSet();
  const gdcm::ByteValue *bytes = find_bytes(dataset, tag);
  if (!bytes) return heatsweep_image_unsupported(result, "expected uncompressed pixels, since they have a single bit");
  if (is_truncated(file, parsed.GetHeader().GetDataSetTransferSyntax(), dataset.GetDataElement(tag))) {
    return heatsweep_image_fail(result, "the file ends too early");
  }
  char frames[16] = {};
  read_text(dataset, 0x0028, 0x0008, frames);
  result->frames = std::max(std::atoi(frames), 1);
  result->height = result->full_height = read_word(dataset, 0x0010);
  result->width = result->full_width = read_word(dataset, 0x0011);
  result->channels = 1;
  result->type = HEATSWEEP_FLOAT;
  if (!heatsweep_image_allocate(result, max_samples)) return 0;
  const size_t count = (size_t)result->width * result->height * result->frames;
  const size_t bits = tag.GetElement() == 0x0008 ? 32 : tag.GetElement() == 0x0009 ? 64 : 1;
  if (bytes->GetLength() < (count * bits + 7) / 8) return heatsweep_image_fail(result, "its pixel data are shorter than the image");
  const char *from = bytes->GetPointer();
  float *samples = (float *)result->samples;
  for (size_t index = 0; index < count; index++) {
    if (bits == 1) {
      /* Neither rows nor frames begin with a new byte. */
      samples[index] = (from[index / 8] >> (index % 8)) & 1;
    } else if (bits == 32) {
      std::memcpy(samples + index, from + 4 * index, sizeof(float));
    } else {
      double value;
      std::memcpy(&value, from + 8 * index, sizeof value);
      samples[index] = (float)value;
    }
  }
  return 1;
}

/*
 * Leaves one fragment per frame, as GDCM's codecs expect. The table of offsets is optional, but each frame begins a
 * fragment with the signature of its compression.
 */
void join_fragments(gdcm::DataElement &pixels, size_t frame_count) {
  const gdcm::SequenceOfFragments *fragments = pixels.GetSequenceOfFragments();
  if (!fragments || fragments->GetNumberOfFragments() <= frame_count) return;
  std::vector<std::string> frames;
  for (size_t index = 0; index < fragments->GetNumberOfFragments(); index++) {
    const gdcm::ByteValue *value = fragments->GetFragment(index).GetByteValue();
    if (!value) continue;
    const std::string_view bytes(value->GetPointer(), value->GetLength());
    /* That of JP2 begins with three zeros, which is too common. */
    const size_t length = !frames.empty() && frames[0][0] == 0 ? 8 : 3;
    if (frames.empty() || bytes.substr(0, length) == frames[0].substr(0, length)) frames.emplace_back();
    frames.back() += bytes;
  }
  if (frames.size() != frame_count) return;
  gdcm::SmartPointer<gdcm::SequenceOfFragments> joined = new gdcm::SequenceOfFragments;
  for (const std::string &frame : frames) {
    gdcm::Fragment fragment;
    fragment.SetByteValue(frame.data(), frame.size());
    joined->AddFragment(fragment);
  }
  pixels.SetValue(*joined);
}

/* Reads the pixels of any SOP class, which all describe them alike. GDCM's readers refuse those that are newer. */
struct pixel_reader : gdcm::PixmapReader {
  /* Follows `Reader::Read`. With `keeps_indices`, a palette is ignored. */
  bool find_pixels(bool keeps_indices) {
    gdcm::DataSet &dataset = F->GetDataSet();
    gdcm::DataElement pixels = dataset.GetDataElement(pixel_tag), colors(gdcm::Tag(0x0028, 0x0004));
    join_fragments(pixels, gdcm::ImageHelper::GetDimensionsValue(*F)[2]);
    /* Valid icons, curves and overlays can fail GDCM's assertions. */
    auto &elements = dataset.GetDES();
    elements.erase(elements.lower_bound(gdcm::DataElement(gdcm::Tag(0x0029, 0))), elements.end());
    dataset.Insert(pixels);
    colors.SetByteValue("MONOCHROME2 ", 12);
    if (keeps_indices) dataset.Replace(colors);
    PixelData->SetTransferSyntax(F->GetHeader().GetDataSetTransferSyntax());
    const bool precedes_dicom = F->GetHeader().IsEmpty() && !dataset.FindDataElement(gdcm::Tag(0x0008, 0x0016));
    return precedes_dicom ? ReadACRNEMAImage() : ReadImage(gdcm::MediaStorage::SecondaryCaptureImageStorage);
  }
};

int read_pixels(std::string &file, bool keeps_indices, size_t max_samples, heatsweep_image *result) {
  /* The stream reads the file in place. */
  std::istringstream stream;
  stream.rdbuf()->pubsetbuf(file.data(), file.size());
  pixel_reader reader;
  reader.SetStream(stream);
  if (!reader.Reader::Read()) return heatsweep_image_fail(result, "it contains no image that can be decoded");
  if (const gdcm::DataSet &dataset = reader.GetFile().GetDataSet(); !dataset.FindDataElement(pixel_tag)) {
    const gdcm::MediaStorage kind = dataset.GetMediaStorage();
    /* An image may have the address of its pixels instead. */
    const bool needs_pixels = gdcm::MediaStorage::IsImage(kind) && kind != gdcm::MediaStorage::MRSpectroscopyStorage &&
                              !dataset.FindDataElement(gdcm::Tag(0x0028, 0x7FE0));
    return (needs_pixels ? heatsweep_image_fail : heatsweep_image_unsupported)(result, "it has no pixel data");
  }
  if (!reader.find_pixels(keeps_indices)) return heatsweep_image_fail(result, "its pixels cannot be decoded");
  const gdcm::Pixmap &image = reader.GetPixmap();
  result->frames = image.GetNumberOfDimensions() > 2 ? std::max(image.GetDimension(2), 1u) : 1;
  if (is_truncated(file, image.GetTransferSyntax(), image.GetDataElement())) return heatsweep_image_fail(result, "the file ends too early");
  if (is_incomplete(image)) return heatsweep_image_fail(result, "its pixel data are shorter than the image");
  result->width = result->full_width = image.GetDimension(0);
  result->height = result->full_height = image.GetDimension(1);
  if (image.GetPhotometricInterpretation() == gdcm::PhotometricInterpretation::PALETTE_COLOR) {
    gdcm::ImageApplyLookupTable apply;
    apply.SetInput(image);
    if (!apply.Apply()) return heatsweep_image_fail(result, "its palette cannot be applied");
    return read_color(apply.GetOutputAsPixmap(), max_samples, result);
  }
  const int channels = image.GetPixelFormat().GetSamplesPerPixel();
  if (channels > 3) return heatsweep_image_unsupported(result, "expected 1 or 3 channels, found %d", channels);
  return channels == 3 ? read_color(image, max_samples, result) : read_gray(image, max_samples, result);
}

/* Replaces gray values by the colors of a palette (DICOM PS3.3, C.7.6.3.1.5), in 8 bits. */
int apply_palette(const gdcm::DataSet &dataset, size_t max_samples, heatsweep_image *result) {
  if (result->channels != 1) return heatsweep_image_fail(result, "its palette cannot be applied");
  const std::unique_ptr<void, decltype(&free)> indices(result->samples, free);
  const bool has_floats = result->type == HEATSWEEP_FLOAT;
  const auto index = [&](size_t pixel) { return has_floats ? ((float *)indices.get())[pixel] : ((uint16_t *)indices.get())[pixel]; };
  result->samples = nullptr;
  result->channels = 3;
  result->type = HEATSWEEP_UINT8;
  if (!heatsweep_image_allocate(result, max_samples)) return 0;
  for (uint16_t channel = 0; channel < 3; channel++) {
    const gdcm::ByteValue *descriptor = find_bytes(dataset, gdcm::Tag(0x0028, 0x1101 + channel));
    const gdcm::ByteValue *data = find_bytes(dataset, gdcm::Tag(0x0028, 0x1201 + channel));
    /* The number of entries, the first index and the bits per entry. */
    uint16_t values[3] = {};
    if (descriptor && descriptor->GetLength() >= sizeof values) std::memcpy(values, descriptor->GetPointer(), sizeof values);
    const size_t count = values[0] == 0 ? 65536 : values[0];
    if (values[2] == 0 || !data || data->GetLength() < count) return heatsweep_image_fail(result, "its palette cannot be applied");
    /* Entries of 8 bits may take a word each. */
    const size_t size = data->GetLength() >= 2 * count ? 2 : 1;
    std::vector<uint16_t> entries(count);
    for (size_t entry = 0; entry < count; entry++) std::memcpy(&entries[entry], data->GetPointer() + size * entry, size);
    const bool has_words = size == 2 && (values[2] > 8 || *std::max_element(entries.begin(), entries.end()) > 255);
    const float first = read_word(dataset, 0x0103) == 1 ? (int16_t)values[1] : values[1];
    for (size_t pixel = 0; 3 * pixel < heatsweep_image_size(result); pixel++) {
      const uint16_t entry = entries[(size_t)std::clamp(index(pixel) - first, 0.0f, (float)(count - 1))];
      ((uint8_t *)result->samples)[3 * pixel + channel] = (uint8_t)(has_words ? (entry + 128) / 257 : entry);
    }
  }
  return 1;
}

/* Reads the elements before the pixels. */
bool read_header(const char *path, gdcm::Reader &reader) {
  reader.SetFileName(path);
  return reader.ReadUpToTag(pixel_tag, {pixel_tag});
}

int read_file(const char *path, bool needs_pixels, size_t max_samples, heatsweep_image *result, std::string &elements) {
  gdcm::Reader reader;
  if (!read_header(path, reader)) {
    char syntax[66] = {};
    read_text(reader.GetFile().GetHeader(), 0x0002, 0x0010, syntax);
    if (syntax[0] != 0 && gdcm::TransferSyntax::GetTSType(syntax) == gdcm::TransferSyntax::TS_END) {
      return heatsweep_image_unsupported(result, "its transfer syntax %s is not supported", syntax);
    }
    return heatsweep_image_fail(result, "it contains no image that can be decoded");
  }
  const gdcm::DataSet &dataset = reader.GetFile().GetDataSet();
  elements = elements_as_json(dataset);
  read_text(dataset, 0x0010, 0x0020, result->patient);
  if (!needs_pixels) return 1;
  for (uint16_t element : {0x0070, 0x1090}) read_text(dataset, 0x0008, element, result->device);
  read_text(dataset, 0x0008, 0x0020, result->date);
  std::string file(std::filesystem::file_size(path), '\0');
  std::ifstream(path, std::ios::binary).read(file.data(), file.size());
  for (uint16_t element : {0x0008, 0x0009}) {
    const gdcm::Tag tag(0x7FE0, element);
    if (dataset.FindDataElement(tag)) return read_plain(file, tag, max_samples, result);
  }
  const int bits = read_word(dataset, 0x0100);
  if (bits == 1) return read_plain(file, pixel_tag, max_samples, result);
  if (bits > 32) return heatsweep_image_unsupported(result, "expected integers of up to 32 bits, found %d", bits);
  char kind[66] = {}, colors[20] = {};
  read_text(dataset, 0x0008, 0x0016, kind);
  read_text(dataset, 0x0028, 0x0004, colors);
  /* GDCM crashes for palettes with unusual numbers of entries, and so applies only those that are in segments. */
  const bool has_palette = !std::strcmp(colors, "PALETTE COLOR") && dataset.FindDataElement(gdcm::Tag(0x0028, 0x1201));
  /* The palettes of label maps only show them. */
  const bool is_label_map = !std::strcmp(kind, "1.2.840.10008.5.1.4.1.1.66.7");
  if (!read_pixels(file, has_palette || is_label_map, max_samples, result)) return 0;
  return has_palette && !is_label_map ? apply_palette(dataset, max_samples, result) : 1;
}

/* After an error, `samples` is NULL, and `message` describes the error. */
void read_request(const char *request, size_t max_samples, heatsweep_image *image, std::string &elements) {
  try {
    read_file(request + 1, request[0] == 'P', max_samples, image, elements);
  } catch (const std::bad_alloc &) {
    heatsweep_image_fail(image, "not enough memory");
  } catch (const std::exception &error) {
    heatsweep_image_fail(image, "%s", error.what());
  } catch (...) {
    /* GDCM throws strings, too, which name lines of its source code. */
    heatsweep_image_fail(image, "its pixels cannot be decoded");
  }
}

/* Limits for decoding one file, in bytes and seconds, since damaged files can require any amount of memory and time. */
constexpr rlim_t max_memory = (rlim_t)2 << 30;
constexpr unsigned int max_seconds = 100;

/*
 * Whether a file has anything but uncompressed gray words. GDCM's codecs and palettes write beyond their buffers if some fields of a file
 * contradict each other, as in CVE-2024-22373 and CVE-2024-22391, which could change the next image of the same process.
 */
bool needs_own_process(const char *path) {
  alarm(max_seconds);
  try {
    gdcm::Reader reader;
    if (!read_header(path, reader) || !is_plain(reader.GetFile().GetHeader().GetDataSetTransferSyntax())) return true;
    const gdcm::DataSet &dataset = reader.GetFile().GetDataSet();
    char colors[20] = {};
    read_text(dataset, 0x0028, 0x0004, colors);
    return std::strncmp(colors, "MONOCHROME", 10) != 0 || read_word(dataset, 0x0100) != 16;
  } catch (...) {
    return true;
  }
}

void answer(const char *request, size_t max_samples, FILE *output) {
  heatsweep_image image = {};
  std::string elements;
  alarm(max_seconds);
  read_request(request, max_samples, &image, elements);
  /* Writing takes longer if the caller is suspended. */
  alarm(0);
  fwrite(&image, sizeof image, 1, output);
  if (image.samples) fwrite(image.samples, 1, heatsweep_image_size(&image), output);
  const uint64_t length = elements.size();
  fwrite(&length, sizeof length, 1, output);
  fwrite(elements.data(), 1, length, output);
  fflush(output);
  free(image.samples);
}

}  // namespace

int main(int count, char **arguments) {
  if (count != 2) {
    fputs("usage: heatsweep-dicom MAX_SAMPLES\n", stderr);
    return 2;
  }
  const size_t max_samples = strtoull(arguments[1], nullptr, 10);
  /* Otherwise, locks and pipes that the parent had open would stay open until this process ends. */
  close_range(3, ~0u, 0);
  /* Libraries that print must not write into the answers. */
  FILE *output = fdopen(dup(STDOUT_FILENO), "w");
  dup2(STDERR_FILENO, STDOUT_FILENO);
  const struct rlimit no_core = {0, 0}, memory = {max_memory, max_memory};
  setrlimit(RLIMIT_CORE, &no_core);
  setrlimit(RLIMIT_DATA, &memory);

  gdcm::Trace::WarningOff();
  gdcm::Trace::ErrorOff();
  heatsweep_keep_freed_memory();

  char *request = nullptr;
  size_t capacity = 0;
  while (getdelim(&request, &capacity, '\0', stdin) > 0) {
    /* Getting fresh memory for a fork takes longer than reading a plain file. */
    if (request[0] == 'E' || !needs_own_process(request + 1)) {
      answer(request, max_samples, output);
      continue;
    }
    alarm(0);
    const pid_t child = fork();
    if (child == 0) {
      answer(request, max_samples, output);
      _exit(0);
    }
    int status = 0;
    if (child < 0 || waitpid(child, &status, 0) != child) return 2;
    if (status != 0) return 1;
  }
}
