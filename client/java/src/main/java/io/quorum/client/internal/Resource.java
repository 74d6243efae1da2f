package io.quorum.client.internal;

/** An object that ends with its client. */
interface Resource {
  /** Ends the object at once, and wakes all threads that wait for it. Runs in the loop. */
  void abort(Failure cause);
}
