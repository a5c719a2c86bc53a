#ifndef HEATSWEEP_OPENSSL_SHIM_H
#define HEATSWEEP_OPENSSL_SHIM_H

#include <openssl/evp.h>

#endif
