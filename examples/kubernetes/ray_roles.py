"""A group of learners and a pool of rollout workers on Ray, logging to one run.

    RANKZERO_KEY=bandit RANKZERO_RESUME=allow python ray_roles.py

Each learner improves a policy for a two-armed bandit; rollout workers try the policies out.
"""

import math
import random

import rankzero
import ray

LEARNERS = 2
WORKERS = 3
STEPS = 20


class Learner:
    def __init__(self, rank: int) -> None:
        self.run = rankzero.init(role="learner", rank=rank, world_size=LEARNERS)
        self.logit = 0.0

    def policy(self) -> float:
        return 1 / (1 + math.exp(-self.logit))

    def update(self, step: int, gradient: float) -> None:
        self.logit += gradient
        self.run.log({"policy": self.policy()}, step=step)

    def close(self) -> None:
        self.run.end()


class Rollout:
    def __init__(self) -> None:
        self.run = rankzero.init(role="rollout", rank="auto")

    def play(self, step: int, policy: float) -> float:
        arm = random.random() < policy
        reward = random.gauss(arm, 0.1)
        self.run.log({"reward": reward}, step=step)
        return reward * (arm - policy)

    def close(self) -> None:
        self.run.end()


def main() -> None:
    ray.init(include_dashboard=False)
    learner_actor = ray.remote(num_cpus=0)(Learner)
    rollout_actor = ray.remote(num_cpus=0, max_restarts=-1, max_task_retries=-1)(Rollout)
    learners = [learner_actor.remote(rank) for rank in range(LEARNERS)]
    # The role that creates the run decides its status, so the learners start first.
    ray.get([learner.policy.remote() for learner in learners])
    workers = [rollout_actor.remote() for _ in range(WORKERS)]
    for step in range(STEPS):
        policy = learners[0].policy.remote()
        gradient = sum(ray.get([worker.play.remote(step, policy) for worker in workers]))
        ray.get([learner.update.remote(step, gradient) for learner in learners])
    # Ray kills actors when the job ends, which would count as a failure.
    ray.get([actor.close.remote() for actor in workers + learners])


if __name__ == "__main__":
    main()
