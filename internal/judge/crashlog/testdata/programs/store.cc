// Crashes with the bug in its first argument. See record.py for the others.
#include <cassert>
#include <stdexcept>
#include <string>
#include <vector>

namespace store {
template <class T> struct Log {
    std::vector<T> entries;
    const T &get(size_t index) const { assert(index < entries.size()); return entries[index]; }
    void erase(size_t index) { assert(index < entries.size()); }
    T grow() { entries.resize(1); T &first = entries[0]; entries.resize(99); return first; }
};
}

template <class T> void run(std::string bug, std::string key, std::string n, std::string dir) {
    store::Log<T> log;
    if (bug == "get") log.get(std::stoi(n));
    if (bug == "erase") log.erase(std::stoi(n));
    if (bug == "at") log.entries.at(std::stoi(n));
    if (bug == "grow") log.grow();
    if (bug == "checksum") throw std::runtime_error("bad checksum in " + dir + "/" + n + ".sst");
    throw std::runtime_error("table '" + key + "' has no schema at version " + n);
}

int main(int, char **a) { (a[5][0] == '0' ? run<int> : run<long>)(a[1], a[2], a[3], a[4]); }
