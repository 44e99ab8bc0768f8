/* A server of dqlite, of which Debian has only the library: server NUMBER ADDRESS:PORT FOLDER [join]. */
#include <dqlite.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define FOUNDER 0x2dc171858c3155beULL /* the server of this number makes a cluster */
#define REJOINED 1001                 /* the first server, once it has lost its disk */

int main(int count, char **words)
{
	dqlite_node *node;
	unsigned long long number = count == 4 || count == 5 ? strtoull(words[1], NULL, 10) : 0;
	if (number == 0)
		return 2;
	if (number == 1)
		number = count == 5 ? REJOINED : FOUNDER;
	signal(SIGPIPE, SIG_IGN); /* or a peer that goes away ends the server */
	if (dqlite_node_create(number, words[2], words[3], &node) != 0 ||
	    dqlite_node_set_bind_address(node, words[2]) != 0 ||
	    dqlite_node_set_network_latency_ms(node, 20) != 0 ||
	    dqlite_node_start(node) != 0) {
		fprintf(stderr, "fatal: %s\n", dqlite_node_errmsg(node));
		return 1;
	}
	for (;;)
		pause();
}
