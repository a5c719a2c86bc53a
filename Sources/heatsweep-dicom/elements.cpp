/* GDCM's headers contain assertions that valid files violate. */
#ifndef NDEBUG
#define NDEBUG
#endif
#include "elements.h"

#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <sstream>

#include <gdcmSequenceOfItems.h>

namespace {

/*
 * Files with an implicit syntax do not state how a value is stored. `decimals` are text, `words` have 16 bits, and
 * `longs` 32. An element of which only the `presence` matters becomes an empty text.
 */
enum value_kind { text, decimals, words, longs, floats, doubles, sequence, presence };

const struct {
  uint16_t group, element;
  value_kind kind;
  const char *keyword;
} known_elements[] = {
    {0x0008, 0x0008, text, "ImageType"},
    {0x0008, 0x0018, text, "SOPInstanceUID"},
    {0x0008, 0x0060, text, "Modality"},
    {0x0008, 0x1115, sequence, "ReferencedSeriesSequence"},
    {0x0008, 0x1155, text, "ReferencedSOPInstanceUID"},
    {0x0008, 0x1160, decimals, "ReferencedFrameNumber"},
    {0x0008, 0x2112, sequence, "SourceImageSequence"},
    {0x0008, 0x9124, sequence, "DerivationImageSequence"},
    {0x0018, 0x0050, decimals, "SliceThickness"},
    {0x0018, 0x0086, decimals, "EchoNumbers"},
    {0x0018, 0x0088, decimals, "SpacingBetweenSlices"},
    {0x0018, 0x1600, presence, "ShutterShape"},
    {0x0018, 0x9472, presence, "FrameDisplayShutterSequence"},
    {0x0020, 0x000E, text, "SeriesInstanceUID"},
    {0x0020, 0x0013, decimals, "InstanceNumber"},
    {0x0020, 0x0020, text, "PatientOrientation"},
    {0x0020, 0x0032, decimals, "ImagePositionPatient"},
    {0x0020, 0x0037, decimals, "ImageOrientationPatient"},
    {0x0020, 0x0100, decimals, "TemporalPositionIdentifier"},
    {0x0020, 0x9056, text, "StackID"},
    {0x0020, 0x9111, sequence, "FrameContentSequence"},
    {0x0020, 0x9113, sequence, "PlanePositionSequence"},
    {0x0020, 0x9116, sequence, "PlaneOrientationSequence"},
    {0x0020, 0x9128, longs, "TemporalPositionIndex"},
    {0x0020, 0x9157, longs, "DimensionIndexValues"},
    {0x0020, 0x9161, presence, "ConcatenationUID"},
    {0x0028, 0x0004, text, "PhotometricInterpretation"},
    {0x0028, 0x0008, decimals, "NumberOfFrames"},
    {0x0028, 0x0010, words, "Rows"},
    {0x0028, 0x0011, words, "Columns"},
    {0x0028, 0x0030, decimals, "PixelSpacing"},
    {0x0028, 0x0034, decimals, "PixelAspectRatio"},
    {0x0028, 0x0101, words, "BitsStored"},
    {0x0028, 0x0103, words, "PixelRepresentation"},
    {0x0028, 0x0120, words, "PixelPaddingValue"},
    {0x0028, 0x0121, words, "PixelPaddingRangeLimit"},
    {0x0028, 0x0122, floats, "FloatPixelPaddingValue"},
    {0x0028, 0x0123, doubles, "DoubleFloatPixelPaddingValue"},
    {0x0028, 0x0124, floats, "FloatPixelPaddingRangeLimit"},
    {0x0028, 0x0125, doubles, "DoubleFloatPixelPaddingRangeLimit"},
    {0x0028, 0x0301, text, "BurnedInAnnotation"},
    {0x0028, 0x1050, decimals, "WindowCenter"},
    {0x0028, 0x1051, decimals, "WindowWidth"},
    {0x0028, 0x1052, decimals, "RescaleIntercept"},
    {0x0028, 0x1053, decimals, "RescaleSlope"},
    {0x0028, 0x1056, text, "VOILUTFunction"},
    {0x0028, 0x1101, presence, "RedPaletteColorLookupTableDescriptor"},
    {0x0028, 0x2000, presence, "ICCProfile"},
    {0x0028, 0x3000, sequence, "ModalityLUTSequence"},
    {0x0028, 0x3002, words, "LUTDescriptor"},
    {0x0028, 0x3006, words, "LUTData"},
    {0x0028, 0x3010, sequence, "VOILUTSequence"},
    {0x0028, 0x6100, presence, "MaskSubtractionSequence"},
    {0x0028, 0x9110, sequence, "PixelMeasuresSequence"},
    {0x0028, 0x9132, sequence, "FrameVOILUTSequence"},
    {0x0028, 0x9145, sequence, "PixelValueTransformationSequence"},
    {0x0040, 0x9096, presence, "RealWorldValueMappingSequence"},
    {0x0062, 0x0001, text, "SegmentationType"},
    {0x0062, 0x000A, sequence, "SegmentIdentificationSequence"},
    {0x0062, 0x000B, words, "ReferencedSegmentNumber"},
    {0x0062, 0x000E, words, "MaximumFractionalValue"},
    {0x2050, 0x0010, presence, "PresentationLUTSequence"},
    {0x2050, 0x0020, text, "PresentationLUTShape"},
    {0x5200, 0x9229, sequence, "SharedFunctionalGroupsSequence"},
    {0x5200, 0x9230, sequence, "PerFrameFunctionalGroupsSequence"},
    {0x6000, 0x0010, presence, "OverlayRows"},
};

/* Valid files nest the known sequences less deeply. */
constexpr int max_depth = 6;

void append(std::string &list, const std::string &item) {
  if (!list.empty()) list += ',';
  list += item;
}

/* The known texts are codes and identifiers, so that characters that JSON would have to escape can be replaced. */
std::string text_json(const std::string &bytes) {
  std::string value = bytes.substr(0, bytes.find('\0'));
  value.erase(value.find_last_not_of(' ') + 1);
  value.erase(0, value.find_first_not_of(' '));
  for (char &character : value) {
    if (character < ' ' || character > '~' || character == '"' || character == '\\') character = '/';
  }
  return '"' + value + '"';
}

/* Numbers are separated by backslashes. The list ends before the first one that is invalid. */
std::string decimals_json(const std::string &bytes) {
  std::string list, part;
  std::istringstream parts(bytes);
  while (std::getline(parts, part, '\\')) {
    char *end, number[32];
    const double value = std::strtod(part.c_str(), &end);
    if (end == part.c_str() || !std::isfinite(value)) break;
    std::snprintf(number, sizeof number, "%.17g", value);
    append(list, number);
  }
  return '[' + list + ']';
}

/* The list ends before the first number that is not finite. */
template <typename Number>
std::string binary_json(const std::string &bytes) {
  std::string list;
  for (size_t start = 0; start + sizeof(Number) <= bytes.size(); start += sizeof(Number)) {
    Number value;
    char number[32];
    std::memcpy(&value, bytes.data() + start, sizeof value);
    if (!std::isfinite((double)value)) break;
    std::snprintf(number, sizeof number, "%.17g", (double)value);
    append(list, number);
  }
  return '[' + list + ']';
}

std::string numbers_json(value_kind kind, const std::string &bytes) {
  switch (kind) {
    case words: return binary_json<uint16_t>(bytes);
    case longs: return binary_json<uint32_t>(bytes);
    case floats: return binary_json<float>(bytes);
    case doubles: return binary_json<double>(bytes);
    default: return decimals_json(bytes);
  }
}

std::string dataset_json(const gdcm::DataSet &dataset, int depth) {
  std::string texts, numbers, items;
  for (const auto &known : known_elements) {
    const gdcm::Tag tag(known.group, known.element);
    if (!dataset.FindDataElement(tag) || dataset.GetDataElement(tag).IsEmpty()) continue;
    const gdcm::DataElement &element = dataset.GetDataElement(tag);
    const std::string key = '"' + std::string(known.keyword) + "\":";
    if (known.kind == presence) {
      append(texts, key + "\"\"");
    } else if (known.kind == sequence) {
      gdcm::SmartPointer<gdcm::SequenceOfItems> nested = element.GetValueAsSQ();
      if (!nested || depth == max_depth) continue;
      std::string list;
      for (size_t number = 1; number <= nested->GetNumberOfItems(); number++) {
        append(list, dataset_json(nested->GetItem(number).GetNestedDataSet(), depth + 1));
      }
      append(items, key + '[' + list + ']');
    } else if (const gdcm::ByteValue *value = element.GetByteValue(); value && value->GetPointer()) {
      const std::string bytes(value->GetPointer(), value->GetLength());
      if (known.kind == text) {
        append(texts, key + text_json(bytes));
      } else {
        append(numbers, key + numbers_json(known.kind, bytes));
      }
    }
  }
  return "{\"texts\":{" + texts + "},\"numbers\":{" + numbers + "},\"items\":{" + items + "}}";
}

}  // namespace

std::string elements_as_json(const gdcm::DataSet &dataset) {
  return dataset_json(dataset, 0);
}
