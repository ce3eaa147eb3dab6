// The simulated GPU: streams, events and graphs that run asynchronously in real time.
//
// One thread per process executes the queued operations. Their times are computed, not measured, so events
// stay exact on a loaded machine. Device memory is host memory. Kernels take time but compute nothing.
#pragma once
#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

using Ns = int64_t;
constexpr Ns US = 1000, MS = 1000 * US, BLOCKED = -1;
constexpr Ns KERNEL_NS = 3 * US;
/** Outstanding operations of a stream at which a launch blocks the host. */
constexpr size_t QUEUE_MAX = 1024;

/** Takes its start time. Returns its end time, or BLOCKED to be asked again. */
using Op = std::function<Ns(Ns start)>;
/** Makes an operation when it is launched. A graph keeps these, so that each replay gets new ones. */
using Node = std::function<Op()>;

struct Graph {
  std::vector<Node> nodes;
  int mode = 0;
  uint64_t id = 0;
  std::thread::id thread;
  bool isInvalid = false;
};

struct Stream {
  struct Queued {
    Op op;
    Ns queuedAt, end = BLOCKED;
  };
  std::deque<Queued> queue;
  Ns clock = 0;
  uint64_t launched = 0, finished = 0;
  int device = 0, priority = 0;
  Graph* capture = nullptr;
  bool isDestroyed = false;
};

struct Device {
  std::mutex mutex;
  std::condition_variable work, progress;
  std::vector<Stream*> streams;
  std::map<int, Stream*> defaults;
  std::set<Graph*> captures;
  std::set<const void*> kernels;
  /** When the one engine that copies to the host is free again. */
  Ns copiedUntil = 0;
  std::map<std::string, int64_t> counts;
  std::atomic<int> contexts{0}, stickyError{0}, collectivesInFlight{0};
  bool isRunning = false;
};

using Lock = std::unique_lock<std::mutex>;
Device& gpu();
Ns now();
int option(const char* name, int fallback);
/** Uses a tenth of a core for 10 ms. Real drivers use a whole core, which a small test machine cannot spare.
 */
void spin();
/** Queues an operation, or adds it to the graph that the stream is capturing. Returns a CUDA status. */
int launch(void* stream, const char* counter, Node node);
