"""One call of `consume`: its end, and the problems that the node reports (LogService.Consume)."""

import asyncio
import logging

import grpc

from ._client import ClientCore
from ._consume_session import ConsumeSession
from ._consume_values import Caller, ConsumeOptions
from ._errors import Failure, HandlerError, RecordsGoneError, refused
from ._grants import Grants
from ._stalls import Stalls, warning_of_stalls
from ._tasks import spawn
from ._v1.log_pb2 import ConsumeRequest, ConsumeResponse

_LOG = logging.getLogger("quorum_client")


class Consumer:
    def __init__(self, client: ClientCore, options: ConsumeOptions, caller: Caller) -> None:
        self._client = client
        self._options = options
        self._session = ConsumeSession(client.nodes, self, options.request(), client.timeout)
        self._grants = Grants(options, caller, self)
        self._handover: asyncio.TimerHandle | None = None
        self._over = asyncio.Event()
        # True if `run` cannot return an error.
        self._cancelled = False
        self._error: BaseException | None = None

    async def run(self) -> BaseException | None:
        """Returns the error that has ended the member, after all its handlers have returned. A
        cancellation makes it leave, and a second one stops it at once."""
        with self._client.stopping(self), warning_of_stalls(self._options.name, self._stalls):
            session = spawn(self._run_session())
            try:
                await self._over.wait()
            except asyncio.CancelledError:
                self._cancelled = True
                self.leave()
                await self._over.wait()
                raise
            finally:
                self.stop()
                try:
                    # The stream goes on, so that no successor starts while a handler still runs.
                    await self._grants.close()
                finally:
                    session.cancel()
                    await asyncio.wait([session])
        return self._error

    def leave(self) -> None:
        if not self._grants.is_leaving:
            self._grants.leave()
            self._session.send_soon()
            # A handler gets the group's timeout, even if that of the client is shorter.
            seconds = self.timeout + self._client.timeout
            self._handover = asyncio.get_running_loop().call_later(seconds, self.stop)
            self._stop_if_done()

    def stop(self, error: BaseException | None = None) -> list[asyncio.Task[None]]:
        """Cancels the handlers. Returns no task, because a handler itself may close the client."""
        if not self._over.is_set():
            self._error = self._error or error
            self._over.set()
            self._grants.leave()
            self._grants.cancel_all()
            if self._handover is not None:
                self._handover.cancel()
        return []

    def end(self, error: BaseException) -> None:
        self._keep(error)
        self.leave()

    def notify(self, partition: int, error: BaseException) -> None:
        try:
            if self._options.on_error is not None:
                self._options.on_error(partition, error)
        except BaseException as bug:
            self.end(bug)

    @property
    def timeout(self) -> float:
        return self._session.timeout

    def fill(self, request: ConsumeRequest, is_first: bool) -> None:
        self._grants.fill(request, is_first)

    def on_answer(self) -> None:
        self._session.send_soon()

    def on_response(self, response: ConsumeResponse, lease_end: float | None) -> None:
        for warning in response.warnings:
            _LOG.warning("%s: %s", self._options.name, warning)
        for problem in response.problems:
            error = self._error_of(problem)
            if self._options.until_end:
                self._keep(error)
            else:
                _LOG.error("%s", error, exc_info=error.__cause__)
                self.notify(problem.partition, error)
        self._grants.accept(response, lease_end)

    def on_disconnected(self) -> None:
        self._stop_if_done()

    def on_lease_over(self) -> None:
        self._stop_if_done()

    def _stop_if_done(self) -> None:
        grants = self._grants
        is_idle = grants.is_empty() and not self._session.is_connected()
        if grants.is_leaving and (is_idle or not grants.lease.holds()):
            self.stop()

    async def _run_session(self) -> None:
        try:
            await self._session.run()
        except Exception as error:
            self.stop(error)
        finally:
            self.stop()

    def _stalls(self) -> Stalls:
        return {} if self._session.stall is None else {self._session: self._session.stall}

    def _keep(self, error: BaseException) -> None:
        """The call returns the first error."""
        if self._error is None and not self._cancelled:
            self._error = error
        else:
            _LOG.error("%s", error)

    def _error_of(self, problem: ConsumeResponse.Problem) -> Exception:
        partition, status = problem.partition, Failure.of_status(problem.status)
        status.message = text = f"{self._options.name_of(partition)}: {status.message}"
        failed = self._grants.failures.get(partition)
        if status.code is grpc.StatusCode.ABORTED and not status.reason and failed is not None:
            error = HandlerError(text, partition, failed.first_offset, failed.last_offset)
            error.__cause__ = failed.error
            return error
        if status.code is grpc.StatusCode.OUT_OF_RANGE:
            return RecordsGoneError(text, status.code, status.reason, status.metadata)
        return refused(status)
