package conformance;

import java.util.concurrent.locks.LockSupport;

/** Ends tests that cannot finish. A test that ignores its interruption ends the JVM, and the runner starts another. */
final class Watchdog {
    /** Tests retry for minutes what has thrown, though a missing part stays missing. */
    private static final long INTERRUPT_AFTER_MISSING_PART_MS = 5_000;
    private static final long HALT_AFTER_MISSING_PART_MS = 40_000;
    private static final long HALT_AFTER_MS = 300_000;

    static void start(Results results) {
        Thread testThread = Thread.currentThread();
        Thread watchdog = new Thread(() -> watch(testThread, results), "watchdog");
        watchdog.setDaemon(true);
        watchdog.start();
    }

    private static void watch(Thread testThread, Results results) {
        Attempt interrupted = null;
        while (true) {
            LockSupport.parkNanos(500_000_000);
            Attempt attempt = Attempt.current;
            long nowMs = System.currentTimeMillis();
            long sinceMissingPartMs = nowMs - attempt.firstMissingPartMs;

            boolean isTearingDown = attempt.phase == Attempt.Phase.TEAR_DOWN;
            if (sinceMissingPartMs > INTERRUPT_AFTER_MISSING_PART_MS && !isTearingDown && attempt != interrupted) {
                interrupted = attempt;
                testThread.interrupt();
            }

            if (sinceMissingPartMs > HALT_AFTER_MISSING_PART_MS || nowMs - attempt.startMs > HALT_AFTER_MS) {
                Error stuck = new Error("the test does not end");
                stuck.setStackTrace(testThread.getStackTrace());
                results.abandon(stuck);
                Runtime.getRuntime().halt(3);
            }
        }
    }
}
