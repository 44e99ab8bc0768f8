// A message broker that crashes on request. Usage: broker BUG NUMBER DIRECTORY THREAD FORMAT
#include <cassert>
#include <cstdio>
#include <filesystem>
#include <map>
#include <thread>
#include <vector>

template <typename T> struct Broker {
    std::map<int, T> offsets;
    std::vector<T> segments;
    void ack(int id) { offsets.at(id)++; }
    T segment(int n) const { return segments.at(n); }
    void expire() { assert(!segments.empty()); }
    void seal() { assert(!segments.empty()); }
};

void serve(std::string bug, int n, std::string dir) {
    Broker<long> b;
    std::string path = dir + "/" + std::to_string(n) + ".meta";
    if (bug == "ack") b.ack(n);
    if (bug == "segment") b.segment(n);
    if (bug == "expire") b.expire();
    if (bug == "seal") b.seal();
    if (bug == "missing") std::printf("%ju\n", std::filesystem::file_size(path));
    std::filesystem::rename(path + ".tmp", path);
}

int main(int, char **argv) {
    std::fprintf(stderr, "[\x1b[33mwarning\x1b[m] n2 is unreachable after %s ms\n", argv[2]);
    auto task = [&] { serve(argv[1], std::stoi(argv[2]), argv[3]); };
    if (std::string(argv[4]) == "worker") std::thread(task).join();
    else task();
}
