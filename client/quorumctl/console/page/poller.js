// Repeats a piece of work, one run at a time. It rests while the page is hidden or paused, so that
// a forgotten tab costs the cluster nothing.

const PAUSE_MS_MIN = 1000;
const PAUSE_MS_MAX = 3000;

export class Poller {
  static paused = false;

  #work;
  #timer = 0;
  #running = false;
  #wanted = false;

  /** @param {() => Promise<void>} work */
  constructor(work) {
    this.#work = work;
  }

  /** Runs the work now, or right after the present run. It does so also during a pause. */
  async run() {
    this.#wanted = this.#running;
    if (this.#running) return;
    clearTimeout(this.#timer);
    this.#running = true;
    const start = performance.now();
    try {
      await this.#work();
    } finally {
      this.#running = false;
      // A large cluster takes longer to answer, and is asked less often.
      const pause = Math.max(PAUSE_MS_MIN, Math.min(PAUSE_MS_MAX, 2 * (performance.now() - start)));
      this.#timer = setTimeout(() => {
        if (this.#wanted || !(Poller.paused || document.hidden)) this.run();
      }, this.#wanted ? 0 : pause);
    }
  }
}
