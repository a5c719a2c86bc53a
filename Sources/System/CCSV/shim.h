#ifndef HEATSWEEP_CSV_SHIM_H
#define HEATSWEEP_CSV_SHIM_H

#include <csv.h>

#endif
