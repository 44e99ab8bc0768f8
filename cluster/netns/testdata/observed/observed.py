"""Changes files while timers and children send signals, and prints what it notices."""
import os
import signal

for number in signal.SIGALRM, signal.SIGCHLD:
    signal.signal(number, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.0002, 0.0002)
failed: int = 0
for i in range(500):
    if i % 50 == 0 and os.fork() == 0:
        os._exit(0)
    try:
        os.mkdir("a")
        os.rename("a", "b")
        os.rmdir("b")
    except OSError:
        failed += 1
signal.setitimer(signal.ITIMER_REAL, 0)
print(f"failed={failed} terminal={int(os.isatty(1))} color={os.environ.get('NO_COLOR', '')}")
