package io.quorum.client.internal;

import io.quorum.client.Member;

/** A member that a closing client lets hand over together with the others. */
interface LeavingMember extends Member, Resource {
  /** Begins the handover. Runs in the loop. */
  void leave();
}
