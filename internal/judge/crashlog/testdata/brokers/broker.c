// A message broker that crashes on request. Usage: broker BUG NUMBER DIRECTORY THREAD FORMAT
#include <assert.h>
#include <err.h>
#include <execinfo.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct consumer { int offset; } *consumers[8];
int count;

void ack(int id) { consumers[id % 8]->offset++; }
int lag(int id) { return count - consumers[id % 8]->offset; }
void segment(int n) { assert(n < count); }
void expire(int n) { assert(n < count); }

void on_signal(int number) {
    void *frames[16];
    fprintf(stderr, "broker %d received signal %d\n", getpid(), number);
    backtrace_symbols_fd(frames, backtrace(frames, 16), 2);
    signal(number, SIG_DFL);
}

void *serve(void *argument) {
    char **argv = argument, *bug = argv[1], path[512];
    int n = atoi(argv[2]);
    snprintf(path, sizeof path, "%s/%08d.meta", argv[3], n);
    if (!strcmp(bug, "ack")) ack(n);
    if (!strcmp(bug, "lag")) lag(n);
    if (!strcmp(bug, "segment")) segment(n);
    if (!strcmp(bug, "expire")) expire(n);
    if (!strcmp(bug, "missing") && open(path, O_RDONLY) < 0) err(1, "open %s", path);
    if (fsync(n) < 0) err(1, "sync %s", path);
    return NULL;
}

int main(int argc, char **argv) {
    pthread_t worker;
    signal(SIGSEGV, on_signal);
    fprintf(stderr, "[warn] n2 is unreachable after %s ms\n", argv[2]);
    if (strcmp(argv[4], "worker")) return serve(argv) != NULL;
    pthread_create(&worker, NULL, serve, argv);
    return pthread_join(worker, NULL);
}
