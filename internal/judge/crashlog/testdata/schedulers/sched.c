// A job scheduler with deliberate bugs. Usage: sched BUG NUMBER STYLE.
#include <assert.h>
#include <execinfo.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct job { struct job *parent; int tries; char name[16]; } *jobs[16], root;
int ready;
char **args;

void retry(int id) { jobs[id % 16]->tries++; }
void cancel(int id) { jobs[id % 16]->tries = 0; }
void inherit(struct job *j) { strcpy(j->name, j->parent->name); }
void next(int i) { assert(i < ready); }
void steal(int i) { assert(i < ready); }
void weekday(int day) { assert(day >= 0 && day < 7); }

void fatal(const char *step, const char *path) {
    if (!strcmp(args[3], "json")) fprintf(stderr, "{\"level\":\"fatal\",\"msg\":\"%s %s: %m\"}\n", step, path);
    else if (!strcmp(args[3], "color")) fprintf(stderr, "\033[31mfatal:\033[0m %s %s: %m\n", step, path);
    else fprintf(stderr, "fatal: %s %s: %m\n", step, path);
    exit(1);
}

void dump(int sig) {
    void *frames[32];
    fprintf(stderr, "caught signal %d, backtrace:\n", sig);
    backtrace_symbols_fd(frames, backtrace(frames, 32), 2);
    signal(sig, SIG_DFL);
    raise(sig);
}

void *serve(void *bug) {
    int n = atoi(args[2]);
    char path[64];
    snprintf(path, sizeof path, "spool/%06d.job", n);
    if (!strcmp(bug, "retry")) retry(n);
    if (!strcmp(bug, "cancel")) cancel(n);
    if (!strcmp(bug, "inherit")) inherit(&root);
    if (!strcmp(bug, "next")) next(n);
    if (!strcmp(bug, "steal")) steal(n);
    if (!strcmp(bug, "weekday")) weekday(n);
    if (!strcmp(bug, "load") && !fopen(path, "r")) fatal("cannot load", path);
    if (!strcmp(bug, "lease") && !fopen(path, "a")) fatal("cannot lease", path);
    if (!strcmp(bug, "commit") && rename("spool/tmp", path)) fatal("rename", path);
    return NULL;
}

int main(int argc, char **argv) {
    pthread_t worker;
    args = argv;
    signal(SIGSEGV, dump);
    fprintf(stderr, "info: scheduling %s jobs\n", argv[2]);
    if (strcmp(argv[3], "thread")) serve(argv[1]);
    else if (!pthread_create(&worker, NULL, serve, argv[1])) pthread_join(worker, NULL);
}
