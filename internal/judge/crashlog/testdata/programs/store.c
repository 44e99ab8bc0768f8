// Crashes with the bug in its first argument. See record.py for the others.
#include <assert.h>
#include <execinfo.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int *last;

void report(int number) {
    void *frames[16];
    fprintf(stderr, "caught signal %d\n", number);
    backtrace_symbols_fd(frames, backtrace(frames, 16), 2);
    signal(number, SIG_DFL);
}

void commit(int n) { assert(n < 3); }
void truncate_log(int n) { assert(n < 3); }
void replay(int n) { *last = n; }
void compact(int n) { *last = n; }
void copy_key(char *key) { strcpy(malloc(2), key); }
void copy_value(char *value) { strcpy(malloc(2), value); }

int main(int count, char **a) {
    int n = atoi(a[3]);
    printf("serving %s\n", a[4]);
    fflush(stdout);
    if (!strcmp(a[1], "silent")) *last = n;
    signal(SIGSEGV, report);
    if (!strcmp(a[1], "commit")) commit(n);
    if (!strcmp(a[1], "truncate")) truncate_log(n);
    if (!strcmp(a[1], "replay")) replay(n);
    if (!strcmp(a[1], "compact")) compact(n);
    if (!strcmp(a[1], "key")) copy_key(a[2]);
    if (!strcmp(a[1], "value")) copy_value(a[2]);
    fprintf(stderr, "%s: bad magic %#x in %s/%d.seg\n", a[0], n, a[4], n);
    return 1;
}
