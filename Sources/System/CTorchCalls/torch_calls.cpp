#include "torch_calls.h"

#include <iostream>
#include <string>
#include <string_view>
#include <utility>

namespace {

thread_local std::string error;
thread_local bool hasError = false;

void keep(std::string_view text) {
  error = text;
  hasError = true;
}

// PyTorch's logger writes each message with one call.
class ErrorFilter final : public std::streambuf {
  std::streambuf *const original = std::cerr.rdbuf(this);

  std::streamsize xsputn(const char *characters, std::streamsize count) override {
    constexpr std::string_view prefix = "Exception in aoti_torch: ";
    const std::string_view text(characters, count);
    const size_t start = text.find(prefix);
    if (start == text.npos) return original->sputn(characters, count);
    keep(text.substr(start + prefix.size()));
    return count;
  }

  int_type overflow(int_type character) override { return original->sputc(character); }
};

// A handle points to one. Because of its destructor, functions return it as they return an `at::Tensor`.
struct Tensor {
  void *implementation;
  ~Tensor() {}
};

// Zeros are the number 0 in each type that a scalar can have.
struct alignas(16) Scalar {
  char bytes[64] = {};
};

}  // namespace

void heatsweep_torch_capture_errors(void) {
  // Never deleted, since other threads may still write when the process exits.
  [[maybe_unused]] static const auto *filter = new ErrorFilter;
}

const char *heatsweep_torch_take_error(void) { return std::exchange(hasError, false) ? error.c_str() : nullptr; }

void *heatsweep_torch_call_with_zero(void *function, const void *first, const void *second) {
  try {
    using Function = Tensor (*)(const void *, const void *, const Scalar &);
    return new Tensor(reinterpret_cast<Function>(function)(first, second, Scalar()));
  } catch (const std::exception &exception) {
    keep(exception.what());
    return nullptr;
  }
}
