// A job scheduler with deliberate bugs, built with AddressSanitizer. Usage: sched BUG NUMBER STYLE.
#include <cassert>
#include <cstdio>
#include <pthread.h>
#include <string>
#include <system_error>

namespace sched {
struct Job { Job *parent; int tries; };

template <class T> struct Queue {
    int size = 0;
    void next(T i) { assert(i < size); }
    void steal(T i) { assert(i < size); }
};

struct Scheduler {
    Job *job = new Job();
    void retry(int n) { delete job; job->tries += n; }
    void cancel(int n) { delete job; job->tries -= n; }
    int inherit() { Job child{job, 0}; delete job; return child.parent->tries; }
};

void weekday(int day) { assert(day < 7 && "bad weekday"); }

void require(bool ok, const std::string &what) {
    if (!ok) throw std::system_error(errno, std::generic_category(), what);
}

void *serve(void *arg) {
    char **args = static_cast<char **>(arg);
    std::string bug = args[1], path = std::string("spool/") + args[2] + ".job";
    int n = std::stoi(args[2]);
    if (bug == "retry") Scheduler().retry(n);
    if (bug == "cancel") Scheduler().cancel(n);
    if (bug == "inherit") Scheduler().inherit();
    if (bug == "next") Queue<int>().next(n);
    if (bug == "steal") Queue<int>().steal(n);
    if (bug == "weekday") weekday(n);
    if (bug == "load") require(fopen(path.c_str(), "r"), "load " + path);
    if (bug == "lease") require(fopen(path.c_str(), "a"), "lease " + path);
    if (bug == "commit") require(!rename("spool/tmp", path.c_str()), "commit " + path);
    return nullptr;
}
}

int main(int, char **argv) {
    pthread_t worker;
    fprintf(stderr, "INFO scheduling %s jobs\n", argv[2]);
    if (std::string(argv[3]) != "thread") sched::serve(argv);
    else if (!pthread_create(&worker, nullptr, sched::serve, argv)) pthread_join(worker, nullptr);
}
