// Simulated GPUs, for tests on machines that have none.
//
// In a process with PyTorch's libraries for the CPU, this library takes the place of those for CUDA. Operators compute
// with the kernels of the CPU, but mistakes have consequences as on a GPU:
//
// - The host cannot read device memory: a device address is an address in main memory plus `deviceBit`, with which no
//   processor accepts it. The process ends with a segmentation fault.
// - Operators reject operands in main memory, except single numbers, and operands on another GPU.
// - Operators reject arguments that only the kernels of the CPU accept; see `Arguments`.
// - Uploads from memory that is not pinned, and operators on lists that one kernel cannot process, cost what they do.
// - New memory contains NaN, and operators reject tensors that extend beyond their memory.
// - All processes share the memory of a GPU, which may be exhausted, and a GPU may stop working.
//
// Not simulated: errors that appear only in a later call, the rounding and speed of CUDA's kernels, and kernels that
// wait for the GPU themselves. With the variable SIMULATED_TRACE, each operator is printed with its bytes.

#include <ATen/EmptyTensor.h>
#include <ATen/Functions.h>
#include <ATen/Parallel.h>
#include <c10/core/CPUAllocator.h>
#include <c10/core/impl/DeviceGuardImplInterface.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <torch/library.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <fstream>
#include <map>
#include <mutex>
#include <set>

namespace {

constexpr auto cuda = c10::DeviceType::CUDA;
constexpr int maxGPUs = 100;
constexpr uintptr_t deviceBit = uintptr_t(1) << 50;

// What all processes know of a GPU. Tests read and write it as an array of integers.
struct SharedState {
  // In bytes; 0 for any size.
  std::atomic<int64_t> memorySize;
  // The GPU stops working after this number of operators; 0 for never.
  std::atomic<int64_t> lifetime;
  std::atomic<int64_t> operators;
  // Copies from and to main memory. The latter wait for the GPU.
  std::atomic<int64_t> uploads, downloads;
  // Requests for memory that PyTorch had not reserved before. They wait for the GPU, too.
  std::atomic<int64_t> allocations;
  // The memory of all tensors in bytes, now and at most.
  std::atomic<int64_t> used, peak;
  // The bytes that operators have read and written, and those that were copied from and to main memory.
  std::atomic<int64_t> bytes, uploadedBytes, downloadedBytes;
  // Uploads from memory that is not pinned. They wait for the GPU.
  std::atomic<int64_t> pageableUploads;
  // The memory that each process has reserved.
  struct {
    std::atomic<int64_t> process, size;
  } reserved[32];
};

// A GPU as this process uses it.
class GPU {
 public:
  SharedState *shared;
  // cuBLAS and cuDNN have other words for this than PyTorch's allocator.
  std::string memoryError = "CUDA out of memory";

  static GPU &at(int index) {
    // Never deleted, since other threads may still use them when the process exits.
    static auto &gpus = *new std::array<GPU *, maxGPUs>{};
    static auto &mutex = *new std::mutex;
    std::lock_guard lock(mutex);
    if (!gpus.at(index)) gpus[index] = new GPU(index);
    return *gpus[index];
  }

  // Tests that start processes create the file. Otherwise, the GPU belongs to this process alone.
  static std::string deviceFile(int index) {
    const char *directory = getenv("HEATSWEEP_DEVICES");
    return directory ? std::string(directory) + "/nvidia" + std::to_string(index) : "";
  }

  void requireWorking() const {
    const bool works = shared->lifetime == 0 || shared->operators < shared->lifetime;
    TORCH_CHECK(works, "CUDA error: unspecified launch failure");
    // Such a GPU passes the test in `torch.py`, as it does if only cuDNN lacks kernels for it.
    const char *unsupported = getenv("SIMULATED_UNSUPPORTED_GPU");
    TORCH_CHECK(!unsupported || atoi(unsupported) != index, "cuDNN error: CUDNN_STATUS_NOT_SUPPORTED_ARCH_MISMATCH");
  }

  void count(const std::string &name, int64_t bytes, int kernels = 1) {
    static const bool isTraced = getenv("SIMULATED_TRACE");
    if (isTraced) fprintf(stderr, "%s %ld\n", name.c_str(), bytes);
    shared->operators += kernels;
    shared->bytes += bytes;
  }

  // Like PyTorch, reserves segments for small tensors, and keeps the memory of large ones for others of the same size.
  void allocate(size_t size) {
    std::lock_guard lock(mutex);
    if (size <= maxSmallSize) {
      if (smallTensors + size > smallSegments) {
        reserve(2 * maxSmallSize);
        smallSegments += 2 * maxSmallSize;
      }
      smallTensors += size;
    } else if (int &count = unused[size]; count > 0) {
      --count;
    } else {
      reserve(size);
    }
    const int64_t used = shared->used += size;
    if (used > shared->peak) shared->peak = used;
  }

  void free(size_t size) {
    std::lock_guard lock(mutex);
    if (size <= maxSmallSize) {
      smallTensors -= size;
    } else {
      ++unused[size];
    }
    shared->used -= size;
  }

 private:
  static constexpr size_t maxSmallSize = 1 << 20;
  const int index;
  std::atomic<int64_t> *reserved;
  // The sizes of all small tensors together, and of the segments for them.
  size_t smallTensors = 0, smallSegments = 0;
  // The number of unused blocks for large tensors, by size.
  std::map<size_t, int> unused;
  std::mutex mutex;

  explicit GPU(int index) : index(index) {
    const int file = open(deviceFile(index).c_str(), O_RDWR | O_CLOEXEC);
    const int flags = file < 0 ? MAP_PRIVATE | MAP_ANONYMOUS : MAP_SHARED;
    TORCH_CHECK(file < 0 || ftruncate(file, sizeof(SharedState)) == 0, "a device file cannot be written");
    void *state = mmap(nullptr, sizeof(SharedState), PROT_READ | PROT_WRITE, flags, file, 0);
    TORCH_CHECK(state != MAP_FAILED, "a device file cannot be mapped");
    shared = static_cast<SharedState *>(state);
    for (auto &entry : shared->reserved) {
      int64_t owner = entry.process;
      if (hasMemory(owner) || !entry.process.compare_exchange_strong(owner, getpid())) continue;
      reserved = &entry.size;
      *reserved = 0;
      return;
    }
    TORCH_CHECK(false, "a simulated GPU has too many processes");
  }

  // Whether a process is running. Those that have exited remain as zombies for a while.
  static bool hasMemory(int64_t process) {
    std::ifstream file("/proc/" + std::to_string(process) + "/stat");
    std::string number, name;
    char state = 'Z';
    file >> number >> name >> state;
    return state != 'Z';
  }

  bool isExhausted() const {
    if (shared->memorySize == 0) return false;
    int64_t sum = 0;
    for (const auto &entry : shared->reserved) {
      if (entry.size > 0 && hasMemory(entry.process)) sum += entry.size;
    }
    return sum > shared->memorySize;
  }

  void reserve(size_t size) {
    ++shared->allocations;
    *reserved += size;
    if (isExhausted()) {
      for (const auto &[size, count] : unused) *reserved -= size * count;
      unused.clear();
    }
    if (!isExhausted()) return;
    *reserved -= size;
    TORCH_CHECK(false, memoryError, ". Tried to allocate ", size, " bytes. GPU ", index,
                " has a total capacity of ", shared->memorySize, " bytes");
  }
};

// The memory of a tensor on a GPU.
struct Block {
  const int gpu;
  const size_t size;
  c10::DataPtr memory;

  Block(int gpu, size_t size) : gpu(gpu), size(size) { GPU::at(gpu).allocate(size); }
  ~Block() { GPU::at(gpu).free(size); }

  // The memory with its device address, which owns the block.
  static c10::DataPtr onDevice(std::unique_ptr<Block> block) {
    auto address = reinterpret_cast<uintptr_t>(block->memory.get());
    if (address != 0) address |= deviceBit;
    const c10::Device device(cuda, block->gpu);
    const auto release = [](void *block) { delete static_cast<Block *>(block); };
    return {reinterpret_cast<void *>(address), block.release(), release, device};
  }

  static void *hostAddress(void *deviceAddress) {
    const auto address = reinterpret_cast<uintptr_t>(deviceAddress);
    TORCH_CHECK(address == 0 || address & deviceBit, "CUDA error: an illegal memory access was encountered");
    return reinterpret_cast<void *>(address & ~deviceBit);
  }
};

struct Memory final : c10::Allocator {
  // The GPU on which this thread creates tensors.
  static thread_local c10::DeviceIndex gpu;

  c10::DataPtr allocate(size_t size) override {
    auto block = std::make_unique<Block>(gpu, size);
    block->memory = c10::GetCPUAllocator()->allocate(size);
    // NaN for all floating-point types.
    if (size > 0) memset(block->memory.get(), 0xFF, size);
    return Block::onDevice(std::move(block));
  }

  c10::DeleterFnPtr raw_deleter() const override { return nullptr; }
  void copy_data(void *, const void *, size_t) const override { TORCH_CHECK(false, "not simulated"); }
};
thread_local c10::DeviceIndex Memory::gpu = 0;
Memory memory;

struct Guard final : c10::impl::DeviceGuardImplInterface {
  c10::DeviceType type() const override { return cuda; }
  c10::Device getDevice() const override { return {cuda, Memory::gpu}; }
  void setDevice(c10::Device device) const override { Memory::gpu = device.index(); }
  void uncheckedSetDevice(c10::Device device) const noexcept override { Memory::gpu = device.index(); }
  c10::Device exchangeDevice(c10::Device device) const override {
    return {cuda, std::exchange(Memory::gpu, device.index())};
  }
  // Each GPU has a single queue.
  c10::Stream getStream(c10::Device device) const override { return c10::Stream(c10::Stream::DEFAULT, device); }
  c10::Stream getDefaultStream(c10::Device device) const override { return getStream(device); }
  c10::Stream exchangeStream(c10::Stream stream) const override { return stream; }
  c10::DeviceIndex deviceCount() const noexcept override { return maxGPUs; }
};
C10_REGISTER_GUARD_IMPL(CUDA, Guard);

// The tensors of an operator on a GPU, and the same memory as the kernels of the CPU see it.
class Operands {
 public:
  // -1 before the first tensor.
  int gpu = -1;

  at::Tensor onHost(const at::Tensor &tensor) {
    if (!tensor.defined() || (tensor.is_cpu() && tensor.dim() == 0)) return tensor;
    if (gpu < 0 && tensor.is_cuda()) gpu = tensor.device().index();
    TORCH_CHECK(tensor.is_cuda() && tensor.device().index() == gpu, "Expected all tensors to be on the same device, ",
                "but found at least two devices, cuda:", std::max(gpu, 0), " and ", tensor.device(), "!");
    const c10::Storage &storage = tensor.storage();
    const size_t end = at::detail::computeStorageNbytes(tensor.sizes(), tensor.strides(), tensor.itemsize(),
                                                        tensor.storage_offset());
    TORCH_CHECK(end <= storage.nbytes(), "CUDA error: an illegal memory access was encountered");
    for (const auto &known : storages) {
      if (known.device.is_alias_of(storage)) return view(tensor, known.host, c10::DispatchKey::CPU);
    }
    c10::DataPtr data(Block::hostAddress(storage.mutable_data()), c10::kCPU);
    const c10::Storage host(c10::Storage::use_byte_size_t(), storage.nbytes(), std::move(data));
    storages.push_back({storage, host});
    return view(tensor, host, c10::DispatchKey::CPU);
  }

  // A result of a kernel: an operand, a view of one, or a new tensor, whose memory becomes device memory.
  at::Tensor onDevice(const at::Tensor &tensor) {
    if (!tensor.defined() || !tensor.is_cpu()) return tensor;
    c10::Storage host = tensor.storage();
    for (const auto &known : storages) {
      if (known.host.is_alias_of(host)) return view(tensor, known.device, c10::DispatchKey::CUDA);
    }
    const size_t size = host.nbytes();
    auto block = std::make_unique<Block>(gpu, size);
    block->memory = host.set_data_ptr(c10::DataPtr());
    c10::DataPtr data = Block::onDevice(std::move(block));
    const c10::Storage device(c10::Storage::use_byte_size_t(), size, std::move(data), &memory, true);
    storages.push_back({device, host});
    return view(tensor, device, c10::DispatchKey::CUDA);
  }

 private:
  struct Storages {
    c10::Storage device, host;
  };
  std::vector<Storages> storages;

  static at::Tensor view(const at::Tensor &tensor, const c10::Storage &storage, c10::DispatchKey key) {
    at::Tensor view = at::detail::make_tensor<c10::TensorImpl>(c10::Storage(storage), key, tensor.dtype());
    view.unsafeGetTensorImpl()->set_sizes_and_strides(tensor.sizes(), tensor.strides(), tensor.storage_offset());
    return view;
  }
};

// Replaces the tensors in an argument or a result.
template <typename Conversion>
c10::IValue replacingTensors(const c10::IValue &value, const Conversion &convert) {
  if (value.isTensor()) return convert(value.toTensor());
  if (!value.isList()) return value;
  c10::List<c10::IValue> list = value.toList().copy();
  for (size_t index = 0; index < list.size(); ++index) list.set(index, replacingTensors(list.get(index), convert));
  return list;
}

// The bytes of the tensors in an argument or a result. Repeated elements count once.
int64_t byteCount(const c10::IValue &value) {
  int64_t sum = 0;
  replacingTensors(value, [&](const at::Tensor &tensor) {
    int64_t size = tensor.defined() ? tensor.itemsize() : 0;
    for (int axis = 0; size > 0 && axis < tensor.dim(); ++axis) size *= tensor.stride(axis) ? tensor.size(axis) : 1;
    sum += size;
    return tensor;
  });
  return sum;
}

const std::set<std::string> products = {"aten::mm", "aten::bmm", "aten::addmm", "aten::convolution",
                                        "aten::convolution_backward"};

// The arguments of a call, and what CUDA's kernels require of them beyond the checks that they share with the CPU's.
class Arguments {
 public:
  Arguments(const c10::FunctionSchema &schema, const torch::jit::Stack &stack)
      : schema(schema), values(torch::jit::last(stack, schema.arguments().size())) {}

  void check() const {
    const std::string &name = schema.name();
    if (name == "aten::native_batch_norm") checkNormalization();
    if (name == "aten::native_batch_norm_backward") checkNormalizationGradient();
    if (name == "aten::_fused_adamw_") checkAdam();
    if (name == "aten::_fused_sgd_") checkSGD();
    if (name == "aten::_softmax_backward_data" || name == "aten::_log_softmax_backward_data") {
      require(value("input_dtype").toScalarType() == tensor("grad_output").scalar_type(), "operands of one type");
    }
    static const std::set<std::string> unpromoted = {
        "aten::native_layer_norm", "aten::_softmax_backward_data", "aten::_log_softmax_backward_data",
        "aten::max_pool2d_with_indices_backward", "aten::scatter_add", "aten::scatter_add_"};
    if (products.contains(name) || unpromoted.contains(name)) require(types().size() == 1, "operands of one type");
    if (name == "aten::native_layer_norm_backward") {
      require(tensor("grad_out").dtype() == tensor("input").dtype(), "operands of one type");
    }
    static const std::set<std::string> arithmetic = {"aten::add", "aten::sub", "aten::mul", "aten::div", "aten::gt",
                                                     "aten::lt"};
    for (const c10::IValue &argument : values) {
      replacingTensors(argument, [&](const at::Tensor &x) {
        require(!x.defined() || !x.is_cpu() || x.dim() > 0 || arithmetic.contains(name), "numbers on the GPU");
        return x;
      });
    }
  }

  // An operator on lists launches a kernel per tensor unless each list has one type, and all have one dense layout.
  int kernelCount() const {
    if (!schema.name().starts_with("aten::_foreach_")) return 1;
    const std::vector<at::Tensor> first = values[0].toTensorVector();
    for (const c10::IValue &argument : values) {
      if (!argument.isTensorList()) continue;
      const std::vector<at::Tensor> tensors = argument.toTensorVector();
      for (size_t index = 0; index < first.size(); ++index) {
        if (!isLaidOutLike(tensors[index], first[index]) || tensors[index].dtype() != tensors[0].dtype()) {
          return first.size();
        }
      }
    }
    return 1;
  }

  // The floating-point types of the tensors.
  std::set<at::ScalarType> types() const {
    std::set<at::ScalarType> types;
    for (const c10::IValue &argument : values) {
      replacingTensors(argument, [&](const at::Tensor &x) {
        if (x.defined() && x.is_floating_point()) types.insert(x.scalar_type());
        return x;
      });
    }
    return types;
  }

 private:
  const c10::FunctionSchema &schema;
  const c10::ArrayRef<c10::IValue> values;

  const c10::IValue &value(const char *name) const { return values[schema.argumentIndexWithName(name).value()]; }
  at::Tensor tensor(const char *name) const { return value(name).isNone() ? at::Tensor() : value(name).toTensor(); }
  bool has(const char *name) const { return tensor(name).defined(); }

  void require(bool condition, const std::string &requirement) const {
    TORCH_CHECK(condition, "on CUDA, ", schema.name(), " requires ", requirement);
  }

  // The kernels take the first stride of such a tensor for the distance between channels.
  void checkChannels(std::initializer_list<const char *> names) const {
    const at::Tensor input = tensor("input");
    for (const char *name : names) {
      if (!has(name)) continue;
      const at::Tensor x = tensor(name);
      // The CPU saves no statistics outside of training.
      const bool isUnused = x.numel() == 0 && std::string(name).starts_with("save_") && !value("train").toBool();
      require(x.is_cuda() && x.dim() == 1 && (isUnused || x.numel() == input.size(1)) && x.scalar_type() == at::kFloat,
              std::string("a vector with one float per channel as ") + name);
    }
  }

  void checkNormalization() const {
    require(has("running_mean") == has("running_var"), "both running statistics or none");
    require(value("training").toBool() || has("running_mean"), "running statistics, except in training");
    checkChannels({"weight", "bias", "running_mean", "running_var"});
  }

  void checkNormalizationGradient() const {
    require(has("save_mean") && has("save_invstd"), "saved statistics");
    require(tensor("grad_out").dtype() == tensor("input").dtype(), "operands of one type");
    // Without a weight, these gradients would have no elements.
    const c10::List<bool> mask = value("output_mask").toBoolList();
    require(has("weight") || !(mask.get(1) || mask.get(2)), "a weight for the gradients of the weight and the bias");
    checkChannels({"weight", "running_mean", "running_var", "save_mean", "save_invstd"});
  }

  // The kernels of optimizers read all tensors in the order of their memory.
  void checkLists(std::initializer_list<const char *> names) const {
    require(types().size() == 1, "operands of one type");
    const std::vector<at::Tensor> parameters = value("self").toTensorVector();
    for (const char *name : names) {
      const std::vector<at::Tensor> tensors = value(name).toTensorVector();
      for (size_t index = 0; index < parameters.size(); ++index) {
        require(isLaidOutLike(tensors.at(index), parameters[index]), std::string("the same dense layout in ") + name);
      }
    }
  }

  void checkSGD() const {
    checkLists({"self", "grads"});
    const bool hasMomentum = value("momentum").toDouble() > 0;
    require(hasMomentum != value("momentum_buffer_list").toList().empty(), "velocities if there is a momentum");
    if (hasMomentum) checkLists({"momentum_buffer_list"});
  }

  void checkAdam() const {
    checkLists({"self", "grads", "exp_avgs", "exp_avg_sqs"});
    for (const at::Tensor &step : value("state_steps").toTensorVector()) {
      require(step.is_cuda() && step.scalar_type() == at::kFloat, "steps that are floats on the GPU");
    }
  }

  static bool isLaidOutLike(const at::Tensor &a, const at::Tensor &b) {
    if (!a.is_cuda() || !a.is_non_overlapping_and_dense()) return false;
    if (a.sizes() != b.sizes()) return false;
    for (int axis = 0; axis < a.dim(); ++axis) {
      if (a.size(axis) > 1 && a.stride(axis) != b.stride(axis)) return false;
    }
    return true;
  }
};

// Computes any operator with the kernel of the CPU.
void compute(const c10::OperatorHandle &op, torch::jit::Stack *stack) {
  // Tests run in parallel already.
  thread_local const bool hasOneThread = (at::set_num_threads(1), true);
  (void)hasOneThread;
  const c10::FunctionSchema &schema = op.schema();
  const Arguments arguments(schema, *stack);
  arguments.check();
  const int kernels = arguments.kernelCount();
  // Tensor cores add in Float32. Most CPUs are also far faster that way.
  const bool isWidened = products.contains(schema.name()) && arguments.types().contains(at::kBFloat16);
  TORCH_CHECK(!isWidened || !getenv("SIMULATED_BFLOAT16_FAULT"), "CUDA error: CUBLAS_STATUS_NOT_SUPPORTED");
  Operands operands;
  int64_t bytes = 0;
  auto argument = stack->end() - schema.arguments().size();
  for (const c10::Argument &declaration : schema.arguments()) {
    if (argument->isDevice()) {
      operands.gpu = argument->toDevice().index();
      *argument = c10::Device(c10::kCPU);
    }
    if (!declaration.is_out()) bytes += byteCount(*argument);
    *argument = replacingTensors(*argument, [&](const at::Tensor &tensor) {
      return isWidened && tensor.defined() ? operands.onHost(tensor).to(at::kFloat) : operands.onHost(tensor);
    });
    ++argument;
  }
  if (operands.gpu < 0) operands.gpu = Memory::gpu;
  GPU &gpu = GPU::at(operands.gpu);
  gpu.requireWorking();
  // PyTorch 2.10 releases the arguments before it has copied those that are results too.
  const torch::jit::Stack retained = *stack;
  op.callBoxed(stack);
  for (auto result = stack->end() - schema.returns().size(); result != stack->end(); ++result) {
    *result = replacingTensors(*result, [&](const at::Tensor &tensor) {
      return operands.onDevice(isWidened && tensor.defined() ? tensor.to(at::kBFloat16) : tensor);
    });
    bytes += byteCount(*result);
  }
  const c10::AliasInfo *alias = schema.returns().empty() ? nullptr : schema.returns()[0].alias_info();
  const bool isView = alias && !alias->isWrite();
  if (!isView) gpu.count(schema.name(), bytes, kernels);
}

// CUDA's kernel of attention, by that of the CPU.
struct Attention {
  Operands operands;
  at::Tensor query, key, value;

  Attention(const at::Tensor &q, const at::Tensor &k, const at::Tensor &v) {
    TORCH_CHECK(q.dtype() == k.dtype() && q.dtype() == v.dtype(), "on CUDA, attention requires operands of one type");
    query = read(q);
    key = read(k);
    value = read(v);
  }

  at::Tensor read(const at::Tensor &x) {
    TORCH_CHECK(x.dim() == 4 && x.stride(3) == 1, "on CUDA, attention requires contiguous channels");
    for (int64_t count : {x.size(3), x.stride(0), x.stride(1), x.stride(2), x.storage_offset()}) {
      TORCH_CHECK(count * x.itemsize() % 16 == 0, "on CUDA, attention requires operands that are aligned to 16 bytes");
    }
    const at::Tensor host = operands.onHost(x);
    GPU::at(operands.gpu).requireWorking();
    return host.to(at::kFloat);
  }

  // The heads of a token are adjacent in memory.
  at::Tensor result(const at::Tensor &x, const at::Tensor &like) {
    return operands.onDevice(x.transpose(1, 2).contiguous().to(like.scalar_type()).transpose(1, 2));
  }

  using Results = std::tuple<at::Tensor, at::Tensor, at::Tensor, at::Tensor>;

  static Results forward(const at::Tensor &q, const at::Tensor &k, const at::Tensor &v,
                         const std::optional<at::Tensor> &, bool savesSums, double, bool, std::optional<double> scale) {
    Attention call(q, k, v);
    const auto [output, sums] =
        at::_scaled_dot_product_flash_attention_for_cpu(call.query, call.key, call.value, 0, false, {}, scale);
    GPU::at(call.operands.gpu).count("attention", 2 * (q.nbytes() + k.nbytes()) + sums.nbytes());
    const at::Tensor seed = at::empty({}, at::kLong);
    return {call.result(output, q), call.operands.onDevice(savesSums ? sums : at::empty({0})), seed, seed};
  }

  static Results backward(const at::Tensor &cotangent, const at::Tensor &q, const at::Tensor &k, const at::Tensor &v,
                          const at::Tensor &, const at::Tensor &output, const at::Tensor &sums, const at::Tensor &,
                          const at::Tensor &, double, std::array<bool, 4>, bool, std::optional<double> scale) {
    TORCH_CHECK(cotangent.dtype() == q.dtype(), "on CUDA, attention requires operands of one type");
    Attention call(q, k, v);
    const auto [dq, dk, dv] = at::_scaled_dot_product_flash_attention_for_cpu_backward(
        call.read(cotangent), call.query, call.key, call.value, call.read(output), call.operands.onHost(sums), 0, false,
        {}, scale);
    GPU::at(call.operands.gpu).count("attention_backward", 4 * (q.nbytes() + k.nbytes()) + sums.nbytes());
    return {call.result(dq, q), call.result(dk, q), call.result(dv, q), at::Tensor()};
  }

  // 2 stands for the efficient kernel.
  static int64_t choice(const at::Tensor &, const at::Tensor &, const at::Tensor &, const std::optional<at::Tensor> &,
                        double, bool, std::optional<double>, bool) {
    return 2;
  }
};

// Marks pinned memory.
void releasePinned(void *tensor) { delete static_cast<at::Tensor *>(tensor); }

at::Tensor pin(const at::Tensor &tensor, std::optional<at::Device>) {
  auto *copy = new at::Tensor(tensor.clone());
  return at::for_blob(copy->data_ptr(), tensor.sizes()).context(copy, releasePinned).options(tensor.options())
      .make_tensor();
}

at::Tensor empty(at::IntArrayRef sizes, std::optional<at::ScalarType> type, std::optional<at::Layout>,
                 std::optional<at::Device> device, std::optional<bool>, std::optional<at::MemoryFormat> format) {
  const c10::DeviceGuard guard(device.value_or(c10::Device(cuda, Memory::gpu)));
  GPU::at(Memory::gpu).requireWorking();
  const c10::DispatchKeySet keys(c10::DispatchKey::CUDA);
  return at::detail::empty_generic(sizes, &memory, keys, type.value_or(at::kFloat), format);
}

at::Tensor emptyStrided(at::IntArrayRef sizes, at::IntArrayRef strides, std::optional<at::ScalarType> type,
                        std::optional<at::Layout>, std::optional<at::Device> device, std::optional<bool>) {
  const c10::DeviceGuard guard(device.value_or(c10::Device(cuda, Memory::gpu)));
  GPU::at(Memory::gpu).requireWorking();
  const c10::DispatchKeySet keys(c10::DispatchKey::CUDA);
  return at::detail::empty_strided_generic(sizes, strides, &memory, keys, type.value_or(at::kFloat));
}

// Copies between main memory and a GPU, or on a GPU. heatsweep has no reason to copy from one GPU to another.
at::Tensor &copy(at::Tensor &target, const at::Tensor &source, bool isAsynchronous) {
  Operands operands;
  const at::Tensor hostSource = source.is_cpu() ? source : operands.onHost(source);
  const at::Tensor hostTarget = target.is_cpu() ? target : operands.onHost(target);
  GPU &gpu = GPU::at(operands.gpu);
  gpu.requireWorking();
  if (source.is_cpu()) {
    ++gpu.shared->uploads;
    gpu.shared->uploadedBytes += source.nbytes();
    if (!isAsynchronous || source.storage().data_ptr().get_deleter() != releasePinned) ++gpu.shared->pageableUploads;
  } else if (target.is_cpu()) {
    TORCH_CHECK(!isAsynchronous, "the host could read the copy before it is complete");
    ++gpu.shared->downloads;
    gpu.shared->downloadedBytes += source.nbytes();
  } else {
    gpu.count("aten::copy_", byteCount(source) + byteCount(target));
  }
  hostTarget.copy_(hostSource);
  return target;
}

// The only element of a tensor, for which the host waits.
at::Scalar scalar(const at::Tensor &tensor) {
  at::Tensor element = at::detail::empty_cpu({}, tensor.scalar_type());
  copy(element, tensor.reshape({}), false);
  return element.item();
}

}  // namespace

TORCH_LIBRARY_IMPL(_, CUDA, library) { library.fallback(torch::CppFunction::makeFromBoxedFunction<&compute>()); }

TORCH_LIBRARY_IMPL(aten, CUDA, library) {
  library.impl("empty.memory_format", &empty);
  library.impl("empty_strided", &emptyStrided);
  library.impl("copy_", &copy);
  library.impl("_local_scalar_dense", &scalar);
  // CUDA has one kernel for each of these, whereas the default would compose them of others.
  for (const char *name : {"_foreach_copy_", "_foreach_mul_.Tensor", "abs", "native_layer_norm", "silu_backward"}) {
    library.impl(name, torch::CppFunction::makeFromBoxedFunction<&compute>());
  }
  // Without these, PyTorch would look for kernels of CUDA, or allocate the results first.
  for (const std::string &name : products) {
    library.impl(name.c_str(), torch::CppFunction::makeFromBoxedFunction<&compute>());
  }
  library.impl("_scaled_dot_product_efficient_attention", &Attention::forward);
  library.impl("_scaled_dot_product_efficient_attention_backward", &Attention::backward);
  library.impl("_fused_sdp_choice", &Attention::choice);
}

TORCH_LIBRARY_IMPL(aten, CPU, library) { library.impl("_pin_memory", &pin); }

// The state of a GPU, for tests in the same process.
extern "C" void *simulated_gpu(int index) { return GPU::at(index).shared; }

extern "C" void simulated_gpu_set_memory_error(int index, const char *text) { GPU::at(index).memoryError = text; }
