// The parts of the CUDA 12 and 13 runtimes, driver and cuBLAS that PyTorch needs for training. See device.h.
#include <dlfcn.h>
#include <sys/mman.h>
#include <unistd.h>

#include "device.h"

enum Status {
  OK,
  INVALID = 1,
  NO_MEMORY = 2,
  NOT_READY = 600,
  UNSUPPORTED = 801,
  IN_CAPTURE = 900,
  INVALIDATED
};
enum CaptureMode { GLOBAL, THREAD_LOCAL, RELAXED };
struct Dim3 {
  unsigned x, y, z;
};
struct LaunchConfig {
  Dim3 grid, block;
  size_t shared;
  void* stream;
};
struct Mark {
  Ns at = BLOCKED;
};
struct Event {
  std::shared_ptr<Mark> mark;
  Graph* capture = nullptr;
  bool isTimed = false;
};
struct Block {
  size_t size;
  int type, device;
};

static thread_local int currentDevice, lastError, captureMode;
static thread_local LaunchConfig pushed;
static const void* sleepKernel;

Device& gpu() {
  static auto* device = new Device;
  return *device;
}
static std::map<char*, Block>& blocks() {
  static auto* all = new std::map<char*, Block>;
  return *all;
}
Ns now() { return std::chrono::steady_clock::now().time_since_epoch().count(); }
int option(const char* name, int fallback) {
  const char* text = getenv(name);
  return text ? atoi(text) : fallback;
}
void spin() {
  for (Ns until = now() + MS; now() < until;) {}
  std::this_thread::sleep_for(std::chrono::milliseconds(9));
}

static int fail(int status) {
  if (status != OK) lastError = status;
  return status;
}
static void useContext() { gpu().contexts |= 1 << currentDevice; }
static size_t memoryBytes() { return size_t(option("CUDASIM_MEMORY_MB", 16384)) << 20; }

static Stream* newStream(int priority) {
  auto* stream = new Stream;
  stream->device = currentDevice, stream->priority = priority;
  gpu().streams.push_back(stream);
  return stream;
}

static Stream* streamOf(void* handle) {
  if (uintptr_t(handle) > 2) return static_cast<Stream*>(handle);
  useContext();
  Stream*& stream = gpu().defaults[currentDevice];
  return stream ? stream : stream = newStream(0);
}

static void runDevice() {
  Lock lock(gpu().mutex);
  for (Ns activeAt = now();;) {
    bool hasMoved = false;
    Ns pause = 1000 * MS;
    for (Stream* stream : gpu().streams) {
      while (!stream->queue.empty()) {
        auto& head = stream->queue.front();
        if (head.end == BLOCKED) head.end = head.op(std::max(stream->clock, head.queuedAt));
        Ns time = now();
        if (head.end == BLOCKED || head.end > time) {
          Ns poll = std::clamp((time - activeAt) / 10, 300 * US, 50 * MS);
          pause = std::min(pause, head.end == BLOCKED ? poll : head.end - time);
          break;
        }
        stream->clock = head.end, stream->finished++, hasMoved = true;
        stream->queue.pop_front();
      }
    }
    if (hasMoved)
      activeAt = now(), gpu().progress.notify_all();
    else
      gpu().work.wait_for(lock, std::chrono::nanoseconds(pause));
  }
}

/** CUDA's default schedule spins while it waits. CUDASIM_SPIN=0 is cudaDeviceScheduleBlockingSync. */
static int block(Lock& lock, const std::function<bool()>& isDone) {
  static const bool spins = option("CUDASIM_SPIN", 1);
  for (Ns since = now(); !gpu().stickyError && !isDone();) {
    if (spins && now() - since > 1000 * MS)
      lock.unlock(), spin(), lock.lock();
    else
      gpu().progress.wait_for(lock, std::chrono::milliseconds(100));
  }
  return fail(gpu().stickyError);
}

static int enqueue(Lock& lock, Stream* stream, const Node& node) {
  if (stream->capture) {
    stream->capture->nodes.push_back(node);
    return fail(stream->capture->isInvalid ? INVALIDATED : OK);
  }
  if (!gpu().isRunning) gpu().isRunning = true, std::thread(runDevice).detach();
  if (int status = block(lock, [&] { return stream->queue.size() < QUEUE_MAX; })) return status;
  stream->queue.push_back({node(), now()});
  stream->launched++;
  if (stream->queue.size() == 1) gpu().work.notify_one();
  return OK;
}

int launch(void* stream, const char* counter, Node node) {
  Lock lock(gpu().mutex);
  gpu().counts[counter]++;
  return enqueue(lock, streamOf(stream), node);
}

static int kernel(void* stream, Ns duration = KERNEL_NS) {
  return launch(stream, "kernels", [=] { return [=](Ns start) { return start + duration; }; });
}

static int action(void* stream, const char* counter, std::function<void()> run) {
  return launch(stream, counter, [=] { return [=](Ns start) { return run(), start + KERNEL_NS; }; });
}

/** The rules of cudaThreadExchangeStreamCaptureMode for a "potentially unsafe" call. */
static int unsafeCall(const char* counter) {
  gpu().counts[counter]++;
  if (captureMode == GLOBAL && gettid() != getpid()) gpu().counts["strict_calls_of_other_threads"]++;
  int status = gpu().stickyError;
  for (Graph* graph : gpu().captures) {
    bool isOwn = graph->thread == std::this_thread::get_id();
    bool isBarred = isOwn ? graph->mode != RELAXED && captureMode != RELAXED
                          : graph->mode == GLOBAL && captureMode == GLOBAL;
    if (isBarred) graph->isInvalid = true, status = IN_CAPTURE, gpu().counts["capture_violations"]++;
  }
  return fail(status);
}

static int allocate(void** pointer, size_t size, int type) {
  Lock lock(gpu().mutex);
  useContext();
  if (int status = unsafeCall(type == 1 ? "host_allocations" : "device_allocations")) return status;
  if (type == 2 && gpu().counts["device_bytes"] + size > memoryBytes()) return fail(NO_MEMORY);
  gpu().counts[type == 1 ? "host_bytes" : "device_bytes"] += size;
  // Shared, so that device memory does not count as the anonymous memory of the process.
  *pointer =
      mmap(nullptr, size + 1, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  blocks()[static_cast<char*>(*pointer)] = {size, type, currentDevice};
  return OK;
}

static Block blockOf(const void* pointer) {
  Lock lock(gpu().mutex);
  auto after = blocks().upper_bound((char*)pointer);
  if (after == blocks().begin()) return {};
  --after;
  return (char*)pointer < after->first + after->second.size ? after->second : Block{};
}

static int unsupported() { return UNSUPPORTED; }

extern "C" {
// For tests, through ctypes.
int64_t cudasim_count(const char* name) {
  Lock lock(gpu().mutex);
  return strcmp(name, "contexts") == 0 ? gpu().contexts.load() : gpu().counts[name];
}
/** A fault such as an uncorrectable ECC error (214): the device stops, and all later calls fail. */
void cudasim_fail(int status) {
  Lock lock(gpu().mutex);
  for (Stream* stream : gpu().streams) stream->queue.push_front({[](Ns) { return BLOCKED; }, 0});
  gpu().stickyError = status;
}

// Kernels. `torch.cuda._sleep(n)` takes n nanoseconds.
void** __cudaRegisterFatBinary(void*) {
  static void* handle;
  return &handle;
}
void __cudaRegisterFunction(void**, const char* function, char*, const char* name) {
  if (strstr(name, "spin_kernel")) sleepKernel = function;
}
int __cudaPushCallConfiguration(Dim3 grid, Dim3 block, size_t shared, void* stream) {
  return pushed = {grid, block, shared, stream}, OK;
}
int __cudaPopCallConfiguration(Dim3* grid, Dim3* block, size_t* shared, void** stream) {
  return *grid = pushed.grid, *block = pushed.block, *shared = pushed.shared, *stream = pushed.stream, OK;
}
int __cudaGetKernel(const void** handle, const void* function) { return *handle = function, OK; }
int cudaLaunchKernel(const void* function, Dim3, Dim3, void** arguments, size_t, void* stream) {
  {
    Lock lock(gpu().mutex);
    gpu().kernels.insert(function), gpu().counts["loaded_kernels"] = gpu().kernels.size();
  }
  return kernel(stream, function == sleepKernel ? *static_cast<int64_t*>(arguments[0]) : KERNEL_NS);
}
int __cudaLaunchKernel(const void*, Dim3, Dim3, void**, size_t, void*)
    __attribute__((alias("cudaLaunchKernel")));
int cudaLaunchKernelExC(const LaunchConfig* config, const void*, void**) { return kernel(config->stream); }
int cudaOccupancyMaxActiveBlocksPerMultiprocessorWithFlags(int* blocks) { return *blocks = 2, OK; }
int cudaOccupancyMaxActiveBlocksPerMultiprocessor(int* blocks) { return *blocks = 2, OK; }
int cudaFuncGetAttributes(int* fields) {
  return memset(fields, 0, 48), fields[6] = 1024, fields[8] = fields[9] = 80, OK;
}

// Devices and errors.
int cudaGetDeviceCount(int* count) { return *count = 8, OK; }
int cudaGetDevice(int* device) { return *device = currentDevice, OK; }
int cudaSetDevice(int device) { return currentDevice = device, useContext(), OK; }
int cudaDriverGetVersion(int* version) { return *version = 13020, OK; }
int cudaRuntimeGetVersion(int* version) { return *version = 13020, OK; }
int cudaDeviceGetAttribute(int* value, int attribute) {
  return *value = attribute == 75 ? 8 : attribute == 16 ? 108 : 0, OK;
}
int cudaDeviceCanAccessPeer(int* can) { return *can = 0, OK; }
int cudaDeviceGetStreamPriorityRange(int* least, int* greatest) { return *least = 0, *greatest = -3, OK; }
static int describeDevice(char* properties, size_t bytes, int processorsAt, int threadsAt, int sharedAt,
                          int optInAt) {
  memset(properties, 0, bytes);
  strcpy(properties, "Simulated GPU");
  // Offsets in cudaDeviceProp: memory, block and grid limits, compute capability 8.0, multiprocessors.
  const std::map<int, int> ints = {
      {304, 65536},        {308, 32},         {320, 1024},           {324, 1024},       {328, 1024},
      {332, 64},           {336, INT32_MAX},  {340, 65535},          {344, 65535},      {360, 8},
      {processorsAt, 108}, {threadsAt, 2048}, {sharedAt + 8, 65536}, {optInAt + 16, 32}};
  const std::map<int, size_t> sizes = {
      {288, memoryBytes()}, {296, 49152}, {sharedAt, 167936}, {optInAt, 166912}};
  for (auto [offset, value] : ints) memcpy(properties + offset, &value, sizeof value);
  for (auto [offset, value] : sizes) memcpy(properties + offset, &value, sizeof value);
  return OK;
}
int cudaGetDeviceProperties(char* properties, int) {
  return describeDevice(properties, 1008, 384, 604, 624, 672);
}
/** CUDA 12 has more fields. */
int cudaGetDeviceProperties_v2(char* properties, int) {
  return describeDevice(properties, 1032, 388, 624, 640, 696);
}
int cudaPeekAtLastError() { return gpu().stickyError ? gpu().stickyError.load() : lastError; }
int cudaGetLastError() {
  int status = cudaPeekAtLastError();
  return lastError = OK, status;
}
const char* cudaGetErrorString(int status) {
  switch (status) {
    case NO_MEMORY: return "out of memory";
    case 214: return "uncorrectable ECC error encountered";
    case IN_CAPTURE: return "operation not permitted when stream is capturing";
    case INVALIDATED: return "operation failed due to a previous error during capture";
    default: return "not simulated";
  }
}
const char* cudaGetErrorName(int) __attribute__((alias("cudaGetErrorString")));
int cudaGetDriverEntryPointByVersion(const char* name, void** function, unsigned, uint64_t, int* result) {
  void* found = dlsym(RTLD_DEFAULT, name);
  if (result) *result = 0;
  return *function = found ? found : (void*)unsupported, OK;
}
int cuDevicePrimaryCtxGetState(int device, unsigned* flags, int* isActive) {
  return *flags = 0, *isActive = gpu().contexts >> device & 1, OK;
}
int cuCtxGetCurrent(intptr_t* context) { return *context = gpu().contexts & 1 << currentDevice, OK; }
int cuDevicePrimaryCtxRetain(intptr_t* context, int device) {
  return gpu().contexts |= *context = 1 << device, OK;
}
int cuGetErrorString(int status, const char** text) { return *text = cudaGetErrorString(status), OK; }

// Streams and events.
int cudaStreamCreateWithPriority(Stream** stream, unsigned, int priority) {
  Lock lock(gpu().mutex);
  return useContext(), *stream = newStream(priority), OK;
}
int cudaStreamCreate(Stream** stream) { return cudaStreamCreateWithPriority(stream, 0, 0); }
int cudaStreamCreateWithFlags(Stream** stream) __attribute__((alias("cudaStreamCreate")));
int cudaStreamGetPriority(void* stream, int* priority) {
  Lock lock(gpu().mutex);
  return *priority = streamOf(stream)->priority, OK;
}
int cudaStreamQuery(void* stream) {
  Lock lock(gpu().mutex);
  if (int status = unsafeCall("queries")) return status;
  if (streamOf(stream)->isDestroyed) gpu().counts["queries_of_destroyed_streams"]++;
  if (Graph* graph = streamOf(stream)->capture)  // In every capture mode.
    return graph->isInvalid = true, gpu().counts["capture_violations"]++, fail(IN_CAPTURE);
  return streamOf(stream)->queue.empty() ? OK : NOT_READY;
}
int cudaStreamDestroy(Stream* stream) { return stream->isDestroyed = true, OK; }
int cudaStreamSynchronize(void* handle) {
  Lock lock(gpu().mutex);
  if (int status = unsafeCall("synchronizations")) return status;
  Stream* stream = streamOf(handle);
  return block(lock, [stream, target = stream->launched] { return stream->finished >= target; });
}
static int waitForDevice(const char* counter) {
  Lock lock(gpu().mutex);
  useContext();
  if (int status = unsafeCall(counter)) return status;
  auto isIdle = [](Stream* stream) { return stream->device != currentDevice || stream->queue.empty(); };
  return block(lock, [&] { return std::all_of(gpu().streams.begin(), gpu().streams.end(), isIdle); });
}
int cudaDeviceSynchronize() { return waitForDevice("synchronizations"); }
int cudaEventCreateWithFlags(Event** event, unsigned flags) {
  Lock lock(gpu().mutex);
  if (!(flags & 2)) gpu().counts["timing_events"]++;
  return useContext(), *event = new Event{nullptr, nullptr, !(flags & 2)}, fail(gpu().stickyError);
}
int cudaEventCreate(Event** event) { return cudaEventCreateWithFlags(event, 0); }
int cudaEventDestroy(Event* event) {
  Lock lock(gpu().mutex);
  if (event->isTimed) gpu().counts["destroyed_timing_events"]++;
  return delete event, OK;
}
int cudaEventRecord(Event* event, void* handle) {
  Lock lock(gpu().mutex);
  Stream* stream = streamOf(handle);
  if ((event->capture = stream->capture)) return OK;
  auto mark = event->mark = std::make_shared<Mark>();
  return enqueue(lock, stream, [=] { return [=](Ns start) { return mark->at = start; }; });
}
int cudaEventRecordWithFlags(Event*, void*) __attribute__((alias("cudaEventRecord")));
int cudaStreamWaitEvent(void* handle, Event* event) {
  Lock lock(gpu().mutex);
  Stream* stream = streamOf(handle);
  if (gpu().captures.count(event->capture)) return stream->capture = event->capture, OK;
  auto mark = event->mark;
  if (!mark || stream->capture) return OK;
  return enqueue(lock, stream, [=] {
    return [=](Ns start) { return mark->at == BLOCKED ? BLOCKED : std::max(start, mark->at); };
  });
}
int cudaEventQuery(Event* event) {
  Lock lock(gpu().mutex);
  if (int status = unsafeCall("queries")) return status;
  return event->mark && event->mark->at == BLOCKED ? NOT_READY : OK;
}
int cudaEventSynchronize(Event* event) {
  Lock lock(gpu().mutex);
  if (int status = unsafeCall("synchronizations")) return status;
  return block(lock, [mark = event->mark] { return !mark || mark->at != BLOCKED; });
}
int cudaEventElapsedTime(float* ms, Event* start, Event* end) {
  Lock lock(gpu().mutex);
  useContext();
  if (!start->mark || !end->mark) return fail(INVALID);
  if (start->mark->at == BLOCKED || end->mark->at == BLOCKED) return fail(NOT_READY);
  return *ms = float(end->mark->at - start->mark->at) / MS, OK;
}

// Memory. Copies are real, and run in the order of their stream.
int cudaMalloc(void** pointer, size_t size) { return allocate(pointer, size, 2); }
int cudaHostAlloc(void** pointer, size_t size) { return allocate(pointer, size, 1); }
int cudaMallocHost(void**, size_t) __attribute__((alias("cudaHostAlloc")));
int cudaFree(void* pointer) {
  if (!pointer) return useContext(), OK;
  // Counted apart: how many blocks empty_cache() frees depends on timing.
  if (int status = waitForDevice("frees")) return status;
  Block found = blockOf(pointer);
  Lock lock(gpu().mutex);
  gpu().counts[found.type == 1 ? "host_bytes" : "device_bytes"] -= found.size;
  blocks().erase(static_cast<char*>(pointer));
  return munmap(pointer, found.size + 1);
}
int cudaFreeHost(void*) __attribute__((alias("cudaFree")));
int cudaMemGetInfo(size_t* free, size_t* total) {
  return *total = memoryBytes(), *free = *total - cudasim_count("device_bytes"), OK;
}
int cudaPointerGetAttributes(int* fields, const void* pointer) {
  Block found = blockOf(pointer);
  const void* pointers[] = {pointer, pointer};
  return fields[0] = found.type, fields[1] = found.device, memcpy(fields + 2, pointers, sizeof pointers), OK;
}
int cudaMemcpyAsync(void* to, const void* from, size_t size, int, void* stream) {
  if (blockOf(from).type == 0) {  // Pageable memory is staged before the call returns.
    auto staged = std::make_shared<std::string>(static_cast<const char*>(from), size);
    return action(stream, "copies", [=] { memcpy(to, staged->data(), size); });
  }
  static const int rate = option("CUDASIM_COPY_MB_S", 0);
  if (rate > 0 && blockOf(from).type == 2 && blockOf(to).type != 2) {
    launch(stream, "engine_turns", [=] {
      return [=](Ns start) { return gpu().copiedUntil = std::max(start, gpu().copiedUntil) + size * US / rate; };
    });
  }
  int status = action(stream, "copies", [=] { memmove(to, from, size); });
  return status == OK && blockOf(to).type == 0 ? cudaStreamSynchronize(stream) : status;
}
int cudaMemsetAsync(void* to, int value, size_t size, void* stream) {
  return action(stream, "kernels", [=] { memset(to, value, size); });
}

// Graphs. The streams of a capture are merged into one sequence.
int cudaThreadExchangeStreamCaptureMode(int* mode) { return useContext(), std::swap(*mode, captureMode), OK; }
int cudaStreamBeginCapture(void* stream, int mode) {
  Lock lock(gpu().mutex);
  auto* graph = new Graph{{}, mode, uint64_t(++gpu().counts["captures"]), std::this_thread::get_id()};
  gpu().captures.insert(streamOf(stream)->capture = graph);
  return OK;
}
int cudaStreamGetCaptureInfo(void* stream, int* status, uint64_t* id, Graph** graph, void** nodes,
                             void** edges, size_t* count) {
  Lock lock(gpu().mutex);
  Graph* capture = streamOf(stream)->capture;
  *status = !capture ? 0 : capture->isInvalid ? 2 : 1;
  if (id) *id = capture ? capture->id : 0;
  if (graph) *graph = capture;
  if (nodes) *nodes = nullptr;
  if (edges) *edges = nullptr;
  if (count) *count = 0;
  return OK;
}
int cudaStreamGetCaptureInfo_v2(void* stream, int* status, uint64_t* id, Graph** graph, void** nodes,
                                size_t* count) {
  return cudaStreamGetCaptureInfo(stream, status, id, graph, nodes, nullptr, count);
}
int cudaStreamIsCapturing(void* stream, int* status) {
  return cudaStreamGetCaptureInfo(stream, status, 0, 0, 0, 0, 0);
}
int cudaStreamEndCapture(void* handle, Graph** result) {
  Lock lock(gpu().mutex);
  Graph* graph = *result = streamOf(handle)->capture;
  gpu().captures.erase(graph);
  for (Stream* stream : gpu().streams)
    if (stream->capture == graph) stream->capture = nullptr;
  gpu().counts["graph_nodes"] += graph->nodes.size();
  return fail(graph->isInvalid ? INVALIDATED : OK);
}
int cudaGraphGetNodes(Graph* graph, void*, size_t* count) { return *count = graph->nodes.size(), OK; }
int cudaGraphInstantiate(Graph** executable, Graph* graph) { return *executable = graph, OK; }
int cudaGraphInstantiateWithFlags(Graph**, Graph*) __attribute__((alias("cudaGraphInstantiate")));
int cudaGraphLaunch(Graph* graph, void* stream) {
  for (const Node& node : graph->nodes)
    if (int status = launch(stream, "replayed", node)) return status;
  return OK;
}

// cuBLAS. A handle only remembers its stream.
int cublasCreate_v2(void*** handle) { return *handle = new void*(), OK; }
int cublasSetStream_v2(void** handle, void* stream) { return *handle = stream, OK; }
int cublasGetMathMode(void*, int* mode) { return *mode = 0, OK; }
int cublasSgemm_v2(void** handle) { return kernel(*handle); }
int cublasGemmEx(void**) __attribute__((alias("cublasSgemm_v2")));
int cublasSgemv_v2(void**) __attribute__((alias("cublasSgemm_v2")));
int cublasSgemmStridedBatched(void**) __attribute__((alias("cublasSgemm_v2")));
int cublasGemmStridedBatchedEx(void**) __attribute__((alias("cublasSgemm_v2")));
using P = void*;
int cublasLtMatmulAlgoGetHeuristic(P, P, P, P, P, P, P, int, P, int* found) { return *found = 1, OK; }
int cublasLtMatmul(P, P, P, P, P, P, P, P, P, P, P, P, P, P, size_t, void* stream) { return kernel(stream); }

#define SUCCEEDS(name) int name() { return OK; }
SUCCEEDS(__cudaRegisterFatBinaryEnd) SUCCEEDS(__cudaRegisterVar) SUCCEEDS(__cudaUnregisterFatBinary)
SUCCEEDS(cudaFuncSetAttribute) SUCCEEDS(cudaGraphDestroy)
SUCCEEDS(cudaGraphExecDestroy) SUCCEEDS(cudaUserObjectCreate) SUCCEEDS(cudaUserObjectRelease)
SUCCEEDS(cudaGraphRetainUserObject) SUCCEEDS(cuCtxSetCurrent) SUCCEEDS(cublasDestroy_v2)
SUCCEEDS(cublasSetMathMode) SUCCEEDS(cublasSetWorkspace_v2) SUCCEEDS(cublasSetPointerMode_v2)
SUCCEEDS(cublasLtMatmulDescCreate) SUCCEEDS(cublasLtMatmulDescDestroy)
SUCCEEDS(cublasLtMatmulDescSetAttribute) SUCCEEDS(cublasLtMatmulPreferenceCreate)
SUCCEEDS(cublasLtMatmulPreferenceDestroy) SUCCEEDS(cublasLtMatmulPreferenceSetAttribute)
SUCCEEDS(cublasLtMatrixLayoutCreate) SUCCEEDS(cublasLtMatrixLayoutDestroy)
SUCCEEDS(cublasLtMatrixLayoutSetAttribute)

// This library takes the place of libcuda.so.1, from which PyTorch takes these addresses.
#define FAILS(name) int name() { return UNSUPPORTED; }
FAILS(cuDeviceGet) FAILS(cuDeviceGetAttribute) FAILS(cuFuncGetAttribute) FAILS(cuFuncSetAttribute)
FAILS(cuFuncSetCacheConfig) FAILS(cuLaunchCooperativeKernel) FAILS(cuLaunchKernel) FAILS(cuLinkAddData_v2)
FAILS(cuLinkComplete) FAILS(cuLinkCreate_v2) FAILS(cuModuleGetFunction) FAILS(cuModuleLoad)
FAILS(cuModuleLoadData) FAILS(cuModuleLoadDataEx) FAILS(cuModuleUnload)
FAILS(cuOccupancyMaxActiveBlocksPerMultiprocessor) FAILS(cuPointerGetAttribute) FAILS(cuTensorMapEncodeTiled)
}
