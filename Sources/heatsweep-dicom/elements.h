#pragma once

#include <string>

#include <gdcmDataSet.h>

/*
 * Returns the elements that heatsweep interprets, as JSON: an object with the members `texts`, `numbers` and `items`,
 * each by the keywords of DICOM PS3.6. The items of sequences are such objects again.
 */
std::string elements_as_json(const gdcm::DataSet &dataset);
