"""A group of two learners, and a pool of rollout workers of which one is killed and later replaced."""

import os
import random
import signal

import rankzero
import ray
import witness

LEARNERS = 2
WORKERS = 3
STEPS = 12
KILL_AT = 5
REPLACE_AT = 8


@ray.remote(num_cpus=0)
class Learner:
    def __init__(self, rank: int) -> None:
        self.run = rankzero.init(role="learner", rank=rank, world_size=LEARNERS)
        self.estimate = float(rank)

    def update(self, step: int, reward: float) -> None:
        error = reward - self.estimate
        self.estimate += 0.1 * error
        # Both roles log "reward", and the two metrics must stay apart.
        witness.log(self.run, "learner", step, {"loss": error**2, "reward": self.estimate})

    def close(self) -> None:
        self.run.end()


@ray.remote(num_cpus=0)
class Rollout:
    def __init__(self) -> None:
        self.run = rankzero.init(role="rollout", rank="auto")

    def play(self, step: int) -> float:
        reward = random.random()
        witness.log(self.run, "rollout", step, {"reward": reward})
        return reward

    def pid(self) -> int:
        return os.getpid()

    def close(self) -> None:
        self.run.end()


def main() -> None:
    ray.init(
        address="local",
        num_cpus=1,
        num_gpus=0,
        object_store_memory=100 << 20,
        include_dashboard=False,
        _node_ip_address="127.0.0.1",
    )
    learners = [Learner.remote(rank) for rank in range(LEARNERS)]
    ray.get([learner.update.remote(0, 0.5) for learner in learners])
    workers = [Rollout.remote() for _ in range(WORKERS)]
    for step in range(1, STEPS):
        if step == KILL_AT:
            victim = ray.get(workers.pop().pid.remote())
            (witness.FOLDER / "victim").write_text(str(victim))
            os.kill(victim, signal.SIGKILL)
        if step == REPLACE_AT:
            workers.append(Rollout.remote())
        rewards = ray.get([worker.play.remote(step) for worker in workers])
        ray.get([learner.update.remote(step, sum(rewards) / len(rewards)) for learner in learners])
    ray.get([actor.close.remote() for actor in workers + learners])


if __name__ == "__main__":
    main()
