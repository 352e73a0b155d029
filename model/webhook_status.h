/* How the webhook task tells ttorchd the answer of a webhook: these words, and then the HTTP status. */
#pragma once

#define WEBHOOK_STATUS_IS "HTTP status "
