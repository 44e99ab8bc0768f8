// Changes files while timers and children send signals, and prints what it notices.
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static void handle(int number) {}

int main(void) {
	struct sigaction action = {.sa_handler = handle};
	sigaction(SIGALRM, &action, NULL);
	sigaction(SIGCHLD, &action, NULL);
	ualarm(200, 200);
	int failed = 0;
	for (int i = 0; i < 500; i++) {
		if (i % 50 == 0 && fork() == 0)
			_exit(0);
		if (mkdir("a", 0755) || rename("a", "b") || rmdir("b"))
			failed++;
	}
	printf("failed=%d terminal=%d\n", failed, isatty(1));
}
